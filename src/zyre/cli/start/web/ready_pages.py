"""The subcommands of ``zyre web`` for its built-in ("ready") pages, such as ``zyre web chat``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import click
from click.core import ParameterSource

from zyre.cli.command_list import READY_PAGES
from zyre.cli.common.options import UserPath
from zyre.cli.common.output import make_output
from zyre.cli.common.secret_values import AddressWithSecret
from zyre.cli.start.web.door_options import internet_options, site_of_door
from zyre.cli.start.web.options import SiteSettings, function_option, site_options

__all__ = ["COMMANDS"]

_CAMERA: Final = AddressWithSecret("password of the camera")


class _Place(UserPath):
    """A path argument that is converted to a ``Path``. If it names a folder that will be created, a hint is printed,
    because the name may be misspelt."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Path:
        path = Path(str(super().convert(value, param, ctx)))
        if not self.file_okay and not path.exists() and not (ctx and ctx.resilient_parsing):  # perhaps it is misspelt
            make_output(False).hint(f"There is no folder {path} yet, so it is made.")
        return path


def _run(
    site: SiteSettings,
    ready: Mapping[str, Mapping[str, Any]],
    own: Sequence[Path] = (),
    is_named: bool = False,
    functions: Sequence[str] = (),
) -> None:
    # Import this late, so that help and completion work without the optional web packages.
    from zyre.cli.start.web.run import run_pages

    run_pages(site, ready, own, is_named, functions)


def _inbox_options(folder: Path | None, to: str | None, cable: bool, interface: str) -> dict[str, Any]:
    if to == "":
        raise click.UsageError("--to is empty; name a folder or an rclone remote")
    if (cable or interface) and to is None:
        raise click.UsageError("--cable holds back the copies, so it needs --to")
    return {"folder": folder, "to": to, "cable": interface if cable or interface else None}


_FOLDER: Final = _Place(exists=True, file_okay=False)
_NEW_FOLDER: Final = _Place(file_okay=False)
_FILE: Final = _Place(exists=True, dir_okay=False)
_NEW_FILE: Final = _Place(dir_okay=False)

_out_option = click.option(
    "--out", type=_NEW_FILE, metavar="CSV", help="File for the result.  [default: in ~/Zyre/Results]"
)
_hearts_option = click.option(
    "--hearts", is_flag=True, help="Let guests vote on the photos, and share them with paired computers."
)
_cable_option = click.option("--cable", is_flag=True, help="Copy the inbox only through a network cable (Linux).")
_cable_interface_option = click.option(
    "--cable-interface", default="", metavar="NAME", help="Like --cable, with only this interface."
)
_fresh_option = click.option("--fresh", is_flag=True, help="Begin a vote, talk or game without its earlier results.")
_silent_option = click.option("--silent", is_flag=True, help="Never play music on this computer, only on pages.")


@click.command()
@click.option(
    "--add", "own", multiple=True, type=_Place(exists=True), metavar="FOLDER|FILE", help="A page of your own."
)
@function_option
@click.option("--only", multiple=True, metavar="PAGE", help="Show only these ready pages; 'none' for only your own.")
@click.option("--without", multiple=True, metavar="PAGE", help="Leave out these ready pages.")
@click.option("--photos", type=_NEW_FOLDER, metavar="DIR", help="Folder of the photos.")
@click.option("--films", type=_FOLDER, metavar="DIR", help="Folder of the films.")
@click.option("--review", type=_NEW_FOLDER, metavar="DIR", help="Folder into which a camera writes.")
@click.option("--inbox", type=_NEW_FOLDER, metavar="DIR", help="Folder for backups.")
@click.option("--to", metavar="FOLDER|REMOTE:PATH", help="Place to which the inbox is copied on.")
@_cable_option
@_cable_interface_option
@click.option("--talk", type=_FILE, metavar="FILE", help="Slides: a PDF, or Markdown.")
@click.option("--notes", type=_NEW_FILE, metavar="FILE", help="File of the notes.")
@click.option("--door", default="", metavar="COMMAND", help="Command that opens the door.")
@click.option("--camera", type=_CAMERA, default="", metavar="SOURCE", help="Webcam or address of a camera.")
@_hearts_option
@_silent_option
@_fresh_option
@site_options
def home(
    site: SiteSettings, own: tuple[Path, ...], only: tuple[str, ...], without: tuple[str, ...], **given: Any
) -> None:
    """All pages behind one code. 'zyre web' alone does the same.

    Their files are in the folder Zyre of your home folder, unless options name others. Everyone with the code can
    use all pages.
    """
    wanted, unwanted = ({name.strip().lower() for one in names for name in one.split(",")} for names in (only, without))
    if unknown := sorted((wanted - {"none"} | unwanted) - {*READY_PAGES}):
        raise click.UsageError(
            f"there is no page {unknown[0]!r}. The ready pages are: {', '.join(sorted(READY_PAGES))}"
        )
    options: dict[str, dict[str, Any]] = {
        **{name: {"folder": given[name]} for name in ("films", "review")},
        "inbox": _inbox_options(given["inbox"], given["to"], given["cable"], given["cable_interface"]),
        "notes": {"path": given["notes"]},
        "talk": {"path": given["talk"], "is_fresh": given["fresh"]},
        **{name: {"is_fresh": given["fresh"]} for name in ("vote", "game")},
        "photos": {"folder": given["photos"], "hearts": given["hearts"], "inbox": given["inbox"]},
        "door": {"command": given["door"]},
        "camera": {"source": given["camera"]},
        "music": {"is_silent": given["silent"]},
    }
    ready = {
        name: options.get(name, {}) for name in READY_PAGES if name in (wanted or READY_PAGES) and name not in unwanted
    }
    if given["to"] and "inbox" not in ready:
        raise click.UsageError("--to copies the inbox, but that page is left out")
    if not ready and not own:
        raise click.UsageError("no page is left; add one of your own with --add")
    _run(site, ready, own, functions=given["functions"])


@click.command()
@click.argument("folder", type=_FOLDER, required=False)
@site_options
def films(site: SiteSettings, folder: Path | None) -> None:
    """Watch the films in FOLDER, or keep them on a tablet.

    With ffmpeg, each film has a picture, and formats that browsers do not play are converted.
    """
    _run(site, {"films": {"folder": folder}})


@click.command()
@_out_option
@_fresh_option
@site_options
def game(site: SiteSettings, out: Path | None, fresh: bool) -> None:
    """A game for all: paint the most fields in your colour."""
    _run(site, {"game": {"out": out, "is_fresh": fresh}})


@click.command()
@_silent_option
@site_options
def music(site: SiteSettings, silent: bool) -> None:
    """Phones add songs to one queue, and a majority skips.

    This computer plays them if it has ffplay, until a page takes over. Several pages play in step.
    """
    _run(site, {"music": {"is_silent": silent}})


@click.command()
@click.argument("folder", type=_NEW_FOLDER, required=False)
@site_options
def review(site: SiteSettings, folder: Path | None) -> None:
    """Rate, turn, crop and delete photos as they reach FOLDER.

    The originals stay until they are deleted on the page.
    """
    _run(site, {"review": {"folder": folder}})


@click.command()
@internet_options
@click.option("--run", "command", default="", metavar="COMMAND", help="Command of the shell that opens.")
@click.option("--places", type=click.IntRange(1), metavar="N", help="Let at most N guests in.")
@_out_option
@site_options
def door(
    site: SiteSettings, internet: str | None, time: float, devices: int, reach: tuple[str, ...], **options: Any
) -> None:
    """One tap gives a guest Internet, or runs your command.

    On a router, '--internet wlan0' leads each new device at wlan0 to the page, and lets it through after the tap.

    The command gets ZYRE_GUEST_NAME, ZYRE_GUEST_UUID, ZYRE_GUEST_ADDRESS and ZYRE_GUEST_MAC in its environment. The
    guest is in if it ends with the code 0, and sees what it prints.
    """
    if internet is not None:
        from zyre.web.pages.door.guests import Terms

        options |= {"interface": internet, "terms": Terms(time, devices, reach)}
    _run(site_of_door(site, internet), {"door": options})


@click.command()
@click.argument("source", type=_CAMERA, default="")
@click.option("--format", default="", metavar="NAME", help="Format of ffmpeg for SOURCE, such as dshow or lavfi.")
@site_options
def camera(site: SiteSettings, source: str, format: str) -> None:
    """Watch and hear a room, live and encrypted.

    SOURCE is a device such as /dev/video2, an address such as rtsp://..., or a film. The default is the webcam. If
    there is none, a phone can be the camera; this needs --encrypt.
    """
    _run(site, {"camera": {"source": source, "format": format}})


@click.command()
@click.argument("folder", type=_NEW_FOLDER, required=False)
@click.option(
    "--group",
    default="PHOTOS",
    show_default=True,
    metavar="GROUP",
    help="Group of the guests. If you name one, all paired computers in it share the wall.",
)
@_hearts_option
@_out_option
@site_options
def photos(site: SiteSettings, folder: Path | None, group: str, hearts: bool, out: Path | None) -> None:
    """A wall of the photos in FOLDER, to which phones add.

    Photos keep their size and their date. The place where they were taken is removed from all that phones get or add.
    """
    is_named = click.get_current_context().get_parameter_source("group") is not ParameterSource.DEFAULT
    _run(site, {"photos": {"folder": folder, "group": group, "hearts": hearts, "out": out}}, is_named=is_named)


@click.command()
@click.argument("slides", type=_FILE, required=False)
@_out_option
@_fresh_option
@site_options
def talk(site: SiteSettings, slides: Path | None, out: Path | None, fresh: bool) -> None:
    """Show SLIDES, and ask the room between them.

    SLIDES is a PDF, or Markdown with '---' between the slides. Type questions on the speaker's phone, or write them in
    Markdown: a list such as '- [ ] Yes', or a line '? several', '? scale 1-5', '? words' or '? text'.
    Without SLIDES, an example shows all kinds.
    """
    _run(site, {"talk": {"path": slides, "out": out, "is_fresh": fresh}})


@click.command()
@click.argument("question", default="")
@click.argument("options", nargs=-1, metavar="[OPTION]...")
@_out_option
@_fresh_option
@site_options
def vote(site: SiteSettings, question: str, options: tuple[str, ...], out: Path | None, fresh: bool) -> None:
    """A vote on QUESTION: each phone chooses an OPTION.

    Each guest has one vote, and may change it. Without a QUESTION, it is typed on the page.
    """
    if " " not in question and not question.endswith("?") and any(option.endswith("?") for option in options[:-2]):
        make_output(False).hint(f"The question is only {question!r}. Put one of several words in quotes.")
    _run(site, {"vote": {"question": question, "options": options, "out": out, "is_fresh": fresh}})


@click.command()
@click.option("--group", default="CHAT", show_default=True, metavar="GROUP", help="Group of the chat.")
@site_options
def chat(site: SiteSettings, group: str) -> None:
    """A chat for phones and programs.

    'zyre listen CHAT' and 'zyre shout CHAT hello' take part. Strangers can hear and reach these commands, but not the
    phones.
    """
    _run(site, {"chat": {"group": group}})


@click.command()
@click.argument("file", type=_NEW_FILE, required=False)
@site_options
def notes(site: SiteSettings, file: Path | None) -> None:
    """Write the text in FILE together.  [default: ~/Zyre/Notes.md]"""
    _run(site, {"notes": {"path": file}})


@click.command("map")
@click.argument("groups", nargs=-1, metavar="[GROUP]...")
@site_options
def show_map(site: SiteSettings, groups: tuple[str, ...]) -> None:
    """A map of the nodes, their groups and their messages.

    By default, the map counts the messages in every group; GROUPs limit it to these. The pages can only watch.
    """
    _run(site, {"map": {"groups": groups}})


@click.command()
@click.argument("folder", type=_NEW_FOLDER, required=False)
@click.option("--to", metavar="FOLDER|REMOTE:PATH", help="Copy all files on to a folder or an rclone remote.")
@_cable_option
@_cable_interface_option
@site_options
def inbox(site: SiteSettings, folder: Path | None, to: str | None, cable: bool, cable_interface: str) -> None:
    """Take the photos of phones into FOLDER, and copy them on.

    Phones choose photos on the page, or let a backup app send them by WebDAV. With --to, a photo counts as safe when
    its copy was read back. Failed copies are tried again, and nothing is deleted there.
    """
    _run(site, {"inbox": _inbox_options(folder, to, cable, cable_interface)})


COMMANDS: Final = (home, films, game, music, review, door, camera, photos, talk, vote, chat, notes, show_map, inbox)
