"""No module goes round the guard of an outlet."""

import re
from typing import NamedTuple

import pytest

from tests.house.checks import modules


class Rule(NamedTuple):
    """Code that matches ``pattern``, such as ``example``, may stand only in the ``allowed`` modules."""

    pattern: str
    example: str
    allowed: tuple[str, ...] = ()


RULES = {
    "print with cli.common.terminal": Rule(
        r"click\.(s?echo|confirm|prompt\((?!\"code\"))|from click import|(?<![.\w])(print|input)\(|traceback\.print_"
        r"|std(out|err)\.(buffer\.)?write|console\.(out\(|file\.write\((?!line_eraser))",
        "click.echo(name)",
        (
            *("cli.common.terminal", "support.log_shield"),
            "cli.start.web.screen",  # the live line, which is escaped when it is cut
            "compute.process",  # its peers may run any code in it
            "sim.scenarios.parallel_runs",  # simulated nodes
        ),
    ),
    "use make_console and styled_line": Rule(
        r"\bConsole\(|rich\.(text|segment)|from rich import",
        "from rich.text import Text",
        ("cli.common.tables", "cli.top.drawing", "cli.start.demo.live", "cli.start.demo.screen"),
    ),
    "use safe_join, styled or html": Rule(
        r"\b(SafeText|Html)\(",
        "SafeText(name)",
        ("support.plain_text", "support.markup", "cli.common.terminal"),
    ),
    "use a logger that support.log_shield guards": Rule(
        r"getLogger\((?!\"(zyre|zyre\.gossip|zyre\.names|distributed)\"\))|logging\.(debug|info|warning|error|exception)\(",
        "logging.getLogger(__name__)",
        ("logs.handler", "logs.levels", "process.loggers"),  # they configure other loggers
    ),
    "the outlet escapes by itself": Rule(r"(_log\.\w+|\.result|\.hint|\bsay|\bwarn)\(.*\bsafe\(", "say(safe(name))"),
    "write names in warnings with !r": Rule(
        r"warnings\.warn\(\s*f\".*\{(name|value|group)\}", 'warnings.warn(f"{name}")'
    ),
    "use support.markup.html": Rule(
        r"html import escape|html\.escape|\bhtml\(\s*f[\"']|\bf[\"'].*(</[a-z]|<(li|a|p|img)\b)|HTMLResponse\(.*format",
        'f"<b>{name}</b>"',
        (
            "support.markup",
            "web.files.icons",  # a style sheet of the package, which escaping would break
            "web.pages.films.tag_times",  # SAMI for the parser of subtitles, which no browser gets
            "web.pages.films.webvtt",  # subtitles need their marks of the writing direction
        ),
    ),
    "use web.pages.results.as_csv": Rule(r"import csv|from csv|\.csv\"|text/csv", "import csv", ("web.pages.results",)),
    "derive from support.http_server.LocalHandler": Rule(
        r"HTTPRequestHandler|HTTP/1\.1.*\\r\\n",
        "class Handler(BaseHTTPRequestHandler): ...",
        ("support.http_server", "metrics.server", "metrics.port"),  # those of metrics have only own addresses
    ),
    "use support.environment.environment_with": Rule(
        r"\benv=(?!environment_with\()|os\.putenv|os\.environ\[.*\] =",
        "run(command, env=os.environ | texts)",
        ("web.site.wifi", "compute.child_processes", "web.files.media.reading"),  # own settings
    ),
    "use support.system.dates, because time_t may end in 2038": Rule(
        r"fromtimestamp\(|time\.(localtime|gmtime|ctime)\([^)]|os\.utime\(.*,",
        "datetime.fromtimestamp(record.time)",
        (
            "support.system.dates",
            *("files.outside_changes", "web.pages.inbox.backup.folder"),  # dates of this system
            "web.files.shared_folder",  # an upload with an impossible date gets the present one
        ),
    ),
    "use wide_hash, because hash() may have only 32 bits": Rule(
        r"(?<!return )(?<![.\w])hash\(",
        "seen.add(hash(entry))",
        ("sim.world",),  # for a checksum of 32 bits
    ),
    "start programs without a shell": Rule(
        r"shell=(?!False)|os\.(system|popen)\(|subprocess_shell",
        "os.system(name)",
        (
            "support.system.processes",  # the host's own command, unchanged
            "sim.event_loop",  # refuses it
        ),
    ),
    "use support.system.command_lines, which knows the shells of Windows": Rule(
        r"import shlex|from shlex", "import shlex", ("support.system.command_lines",)
    ),
    "add creationflags=WITHOUT_CTRL_C for Windows": Rule(
        r"start_new_session=True(?!.*\s*creationflags)",
        "Popen(command, start_new_session=True)",
        ("web.pages.door.command", "web.site.firewalls.tools"),  # a UserProgram; only on Linux
    ),
}


def without_docstrings(source):
    return re.sub(r'(?ms)^ *""".*?"""$', "", source)


@pytest.mark.slow
def test_no_module_goes_round_a_guard():
    sources = {name: without_docstrings(path.read_text("utf-8")) for name, path in modules().items()}
    found = [
        f"{name}: {match[0]}: {advice}"
        for advice, rule in RULES.items()
        for name, source in sources.items()
        if name not in rule.allowed and (match := re.search(rule.pattern, source))
    ]
    assert not found, "\n".join(found)


@pytest.mark.parametrize("rule", RULES.values(), ids=RULES)
def test_each_rule_finds_its_example(rule):
    assert re.search(rule.pattern, without_docstrings(f'"""Before."""\n{rule.example}\n"""After."""'))
