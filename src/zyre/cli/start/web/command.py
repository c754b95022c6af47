"""``zyre web``: serve pages to phones and browsers, which become peers."""

from __future__ import annotations

import os
from difflib import get_close_matches
from pathlib import Path
from typing import Any, Final

import click

from zyre.cli.common.options import DrivePath, UserPath
from zyre.cli.common.output import make_output
from zyre.cli.start.web.options import SiteSettings, function_option, site_options
from zyre.cli.start.web.ready_pages import COMMANDS
from zyre.support.plain_text import safe
from zyre.support.system.command_lines import quote

__all__ = ["web"]

_FOLDER: Final = "folder"
#: For these names, ``zyre web NAME`` always serves the built-in page, even if a folder of that name exists.
_FIRST_PAGES: Final = ("chat", "vote", "photos", "map")
#: Options that apply when a user's folder is served. They show that an ambiguous name means the folder, not a built-in
#: page.
_FOLDER_OPTIONS: Final = (
    "--group",
    "--files",
    "--document",
    "--function",
    "--read-only",
    "--rights",
    "--store",
    "--fresh",
)


class _PagesOrFolder(click.Group):
    """Chooses what ``zyre web`` serves, by its first argument.

    The name of a built-in ("ready") page, such as ``chat``, is a subcommand. Any other argument is the user's own HTML
    file or folder. Without an argument, the home page is served.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if not args or (args[0].startswith("-") and args[0] not in (*ctx.help_option_names, "--")):
            args = ["home", *args] if not ctx.resilient_parsing else args
            ctx.meta["zyre.web.home"] = True
        return super().parse_args(ctx, args)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args[0] in self.commands and args[0] != _FOLDER:  # a user's folder may be called "folder"
            if "zyre.web.home" in ctx.meta or not _is_own_site(args):
                return super().resolve_command(ctx, args)
            make_output(False).hint(f"This is your folder {args[0]}. For the ready page, run this in another folder.")
        pages = [name for name in self.commands if name != _FOLDER]
        if not Path(args[0]).exists() and not ctx.resilient_parsing:
            near = get_close_matches(args[0], [*pages, *map(str, Path(args[0]).parent.glob("*.htm*"))], n=1)
            hint = f"Did you mean {near[0]!r}?" if near else f"The ready pages are: {', '.join(sorted(pages))}"
            if Path(args[0]).name in ("dist", "build") and Path(args[0]).with_name("package.json").exists():
                hint = "Build it first: npm run build"
            raise click.UsageError(
                f"there is no {'file' if '.' in Path(args[0]).name else 'folder'} {args[0]!r}. {hint}", ctx
            )
        return safe(quote(args[0])), self.commands[_FOLDER], args  # errors advise "zyre web NAME --help"


class _Unnamed(click.Command):
    """The hidden subcommand for ``zyre web FILE|FOLDER``. Users never type its name, so its usage line leaves the name
    out."""

    def format_usage(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        formatter.write_usage("zyre web", "FILE|FOLDER [OPTIONS]")


def _is_own_site(args: list[str]) -> bool:
    """Whether arguments such as ``game --group PLAY`` mean a user's folder that has the name of a ready page."""
    name, *others = args
    if name in _FIRST_PAGES or not os.path.isdir(name) or (others and not others[0].startswith("-")):
        return False
    return any(Path(name).glob("*.htm*")) or any(word.partition("=")[0] in _FOLDER_OPTIONS for word in others)


@click.group(cls=_PagesOrFolder, commands=COMMANDS, subcommand_metavar="[PAGE|FILE|FOLDER] [ARGS]...")
def web() -> None:
    """Serve pages to phones and browsers, which join the cluster as peers.

    'zyre web' alone serves all ready pages behind one code; 'zyre web home --help' lists its options, such as --http
    PORT, --hotspot and --encrypt. The commands below open one of them directly. 'zyre web game.html' and 'zyre web
    my-pages/ --group CLASS' serve your own pages.
    """


@web.command(_FOLDER, cls=_Unnamed, hidden=True)
@click.argument("folder", type=DrivePath(exists=True), metavar="FILE|FOLDER")
@click.option(
    "--group",
    "groups",
    multiple=True,
    metavar="GROUP",
    help="Exact name of a group or topic that guests may use; may be repeated. "
    "It adds to those of a FILE or an app.  [default for a FILE or an app: those that it names]",
)
@click.option("--files", type=DrivePath(file_okay=False), metavar="DIR", help="Share this folder with the pages.")
@click.option(
    "--document", "documents", multiple=True, metavar="NAME", help="Document that guests may edit; repeatable."
)
@function_option
@click.option("--read-only", is_flag=True, help="Guests only listen.")
@click.option(
    "--rights",
    type=click.Choice(["all", "own", "nothing"]),
    default="all",
    show_default=True,
    help="Values that guests may write. Unless they may write all, the host gets a link of its own.",
)
@click.option(
    "--store",
    type=UserPath(file_okay=False),
    metavar="DIR",
    help="Folder for shared states and event logs.  [default: one in ~/.zyre-pages]",
)
@click.option("--fresh", is_flag=True, help="First move the site's states, logs and documents to the trash.")
@click.option("--no-reload", is_flag=True, help="Neither reload saved pages on the phones, nor print their errors.")
@site_options
def serve_folder(
    site: SiteSettings, folder: str, groups: tuple[str, ...], store: str | None, fresh: bool, **options: Any
) -> None:
    """Serve an HTML file, or the pages in a folder. They import zyre.js to join the cluster.

    When you save a page, all phones show the new one. Errors in its script are printed here.
    """
    # Import this late, so that help and completion work without the optional web packages.
    from zyre.cli.start.web.run import run_folder

    run_folder(site, folder, groups, store, fresh, options)
