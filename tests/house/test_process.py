"""Only the package ``zyre.process`` changes what all code in a process shares."""

import ast
import re

import pytest

from tests.house.checks import ROOT, imports, modules

#: Functions that change the whole process. A name that begins with a dot is a method of any object.
CHANGING_CALLS = re.compile(
    r"""
    signal\.(signal|set_wakeup_fd|siginterrupt|setitimer|alarm|pthread_sigmask) | .*\.add_signal_handler
    | faulthandler\.\w+ | atexit\.\w+ | threading\.(_register_atexit|stack_size|settrace|setprofile)
    | os\.(register_at_fork|umask|f?chdir|nice|putenv|unsetenv|setsid|setpgid|sched_setaffinity)
    | os\.environ\.(setdefault|update|pop|clear) | sys\.(path|meta_path|path_hooks)\.\w+
    | multiprocessing\.(util\.(Finalize|register_after_fork)|set_start_method)
    | resource\.(setrlimit|prlimit) | gc\.(disable|enable|freeze|set_threshold|callbacks\.\w+) | .*\.(mallopt|prctl)
    | sys\.(setswitchinterval|setrecursionlimit|settrace|setprofile|addaudithook|set_int_max_str_digits)
    | logging\.(setLogRecordFactory|setLoggerClass|addLevelName|basicConfig|captureWarnings|disable|config\.\w+)
    | .*\.(addHandler|addFilter|setLevel)
    | warnings\.(filters|filterwarnings|simplefilter|resetwarnings|catch_warnings)
    | locale\.setlocale | socket\.setdefaulttimeout | random\.seed | mimetypes\.(add_type|init) | codecs\.register\w*
    | asyncio\.set_event_loop_policy | sqlite3\.register_\w+ | copyreg\.\w+ | matplotlib\.(use|rc)
    | .*\.register_(heif_opener|open|pickle_by_value)
    """,
    re.VERBOSE,
)
#: Modules that run only in a process of zyre's own: the command, and the helper processes that zyre starts.
OWN_PROCESSES = (
    *("cli", "__main__", "cli.top.terminal"),
    *("compute.process", "compute.worker_process", "compute.scheduler_process", "web.files.media.reading_process"),
)
#: Changes that are the purpose of a function which the program calls, with the name under which the manual lists them.
ON_REQUEST = {
    "logs.handler": "zyre.logs.install",
    "logs.levels": "zyre logs --level",
    "compute.own_modules": "zyre.compute.client",
}


def changes(source):
    """The calls and assignments in a module that change the process."""
    tree = ast.parse(source)
    imported = {}
    for node in (nodes := list(ast.walk(tree))):
        if isinstance(node, ast.Import):
            imported |= {one.asname or one.name.split(".")[0]: one.name.split(".")[0] for one in node.names}
            imported |= {one.asname: one.name for one in node.names if one.asname}
        elif isinstance(node, ast.ImportFrom):
            imported |= {one.asname or one.name: f"{node.module}.{one.name}" for one in node.names}

    def full_name(node):
        if isinstance(node, ast.Attribute):
            return f"{full_name(node.value)}.{node.attr}"
        return imported.get(node.id, "?") if isinstance(node, ast.Name) else "?"

    def is_foreign(name):
        return not name.startswith(("?", "zyre."))

    found = set()
    for node in nodes:
        if not isinstance(node, ast.Attribute | ast.Name | ast.Subscript | ast.Call):
            continue
        if isinstance(node, ast.Call):
            if getattr(node.func, "id", "") in ("setattr", "delattr") and is_foreign(full_name(node.args[0])):
                found.add(f"setattr({full_name(node.args[0])})")
        elif isinstance(node.ctx, ast.Load):
            if not isinstance(node, ast.Subscript) and CHANGING_CALLS.fullmatch(name := full_name(node)):
                found.add(name)
        elif not isinstance(node, ast.Name) and is_foreign(name := full_name(node.value)) and name != "sys.modules":
            found.add(f"an assignment to {name}")  # in ``sys.modules``, zyre uses only names of its own
    return sorted(found)


def is_below(name, packages):
    return any(f"{name}.".startswith(f"{one}.") for one in packages)


@pytest.mark.parametrize(
    "source",
    [
        "import signal\nsignal.signal(2, print)",
        "from os import register_at_fork as hook\nhook(before=print)",
        "import atexit\n@atexit.register\ndef end(): ...",
        "def quick():\n    import gc\n    gc.disable()",
        "import os\nos._exit = print",
        "import os\nos.environ['TZ'] = 'UTC'",
        "import sys\nsetattr(sys, 'stdout', None)",
        "from PIL import Image\nImage.MAX_IMAGE_PIXELS = None",
        "import logging\nlogging.getLogger('other').setLevel(10)",
    ],
)
def test_a_change_of_the_process_is_found(source):
    assert len(changes(source)) == 1


def test_reading_is_no_change():
    assert changes("import os, signal\nown = {}\nown['a'] = signal.getsignal(2), os.environ['TZ']") == []


@pytest.mark.slow
def test_only_one_package_changes_the_process():
    found = {
        name: changes(path.read_text("utf-8"))
        for name, path in modules().items()
        if not is_below(name, ("process", *OWN_PROCESSES))
    }
    assert {name: texts for name, texts in found.items() if texts and name not in ON_REQUEST} == {}
    page = (ROOT / "docs/reference/process.md").read_text("utf-8")
    assert [name for name, entry in ON_REQUEST.items() if not found[name] or entry not in page] == []


@pytest.mark.slow
def test_only_the_command_pauses_the_garbage_collector():
    users = {
        name
        for name, path in modules().items()
        if "zyre.process.garbage_collection" in imports(path.read_text("utf-8"))
    }
    assert [name for name in users if not is_below(name, OWN_PROCESSES)] == []
