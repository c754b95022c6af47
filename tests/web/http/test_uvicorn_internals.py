"""If a version of uvicorn has moved or renamed a part that zyre builds on, pages are served by plain ASGI."""

import re
import shutil
import sys
from importlib import import_module
from pathlib import Path

import pytest
import uvicorn

from tests.house.checks import modules
from tests.pages.host import Guest, Host
from zyre.web.http.direct_socket import DirectSocket
from zyre.web.http.idle_connections import PageConnection
from zyre.web.http.uvicorn_internals import HTTP, INTERNALS, WEBSOCKET, has_internals

MEMBERS = [(one, name) for one in INTERNALS for name in (one.name, *one.attributes, *one.methods)]
#: Changes of uvicorn's source, as patterns with their replacements, and whether zyre must notice them.
CHANGES = {
    "moved modules": (r"\b(h11|websockets_sansio)_impl\b", r"\1_moved", True),
    "renamed classes": (r"\b(H11Protocol|WebSocketsSansIOProtocol)\b", r"New\1", True),
    "renamed attributes": (r"\.(queue|cycle|server_state)\b", r".new_\1", True),
    "renamed methods": (r"\b(run_asgi|handle_text|on_response_complete)\b", r"new_\1", True),
    "renamed steps of the server": (r"(def |self\.)(on_tick|main_loop)\b", r"\1new_\2", False),
}


class Changed(Host):
    """``zyre web`` with the code ``first`` before it."""

    def __init__(self, *arguments, first, port):
        self._first = first
        super().__init__(*arguments, port=port)

    def _start(self, command, **options):
        code = f"{self._first}\nfrom zyre_command import main; main()"
        return super()._start([sys.executable, "-c", code, *command[command.index("web") :]], **options)


def use_a_page(first, folder, port):
    """Let two guests use a page, stop its command while they are connected, and return its standard error."""
    folder.mkdir()
    (folder / "index.html").write_text("<html><h1>Door</h1>")
    with (
        Changed("--add", folder, "--only", "none", first=first, port=port) as host,
        Guest(host.url) as mia,
        Guest(host.url, name="Tom") as tom,
    ):
        assert "<html" in mia.http.get(mia.base).text
        tom.send("open", store=f"state {tom.welcome['groups'][0]}")
        tom.frame("store")
        assert not mia.write({"door": "open"})
        assert any("door" in frame for frame in tom.socket)
        return host.stop()


def test_the_installed_uvicorn_has_all_parts():
    """If this fails after an upgrade, pages still work, but slowly: adapt the subclasses."""
    assert [one.find_missing() for one in INTERNALS] == [None] * len(INTERNALS)
    assert has_internals()


def test_the_table_has_all_that_the_subclasses_use():
    for internal, subclass in ((HTTP, PageConnection), (WEBSOCKET, DirectSocket)):
        source = Path(sys.modules[subclass.__module__].__file__).read_text("utf-8")
        inherited = set(re.findall(r"(?:self|super\(\))\.([a-z]\w*)", source))
        own = {name for name in vars(subclass) if not hasattr(internal.load(), name)}
        of_asyncio = {"connection_made", "data_received", "pause_writing", "resume_writing"}
        assert inherited - own - of_asyncio <= {*internal.attributes, *internal.methods}


def test_no_module_needs_an_internal_module_for_its_import():
    sources = {name: path.read_text("utf-8") for name, path in modules().items()}
    assert [name for name, source in sources.items() if re.search(r"(?m)^(from|import) uvicorn\.", source)] == []


@pytest.mark.parametrize(("internal", "name"), MEMBERS, ids=[f"{one.name}.{name}" for one, name in MEMBERS])
def test_each_renamed_part_is_noticed(internal, name, monkeypatch):
    source = Path(import_module(internal.module).__file__).read_text("utf-8")
    renamed = re.sub(rf"(class |def |self\.){name}\b", rf"\1new_{name}", source)
    module = type(sys)("changed_uvicorn")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(renamed, vars(module))
    assert internal._replace(module=module.__name__).find_missing().endswith(f".{name}")


def test_a_method_with_a_further_parameter_is_noticed(monkeypatch):
    monkeypatch.setattr(WEBSOCKET.load(), "handle_text", lambda self, event, is_last: None)
    assert WEBSOCKET.find_missing() == "WebSocketsSansIOProtocol.handle_text"


@pytest.mark.slow
@pytest.mark.parametrize("change", CHANGES)
def test_a_page_works_with_a_changed_uvicorn(change, tmp_path, port):
    pattern, replacement, is_noticed = CHANGES[change]
    copy = shutil.copytree(uvicorn.__path__[0], tmp_path / "uvicorn", ignore=shutil.ignore_patterns("__pycache__"))
    for path in list(copy.rglob("*.py")):
        source = path.read_text("utf-8")
        path.unlink()
        path.with_name(re.sub(pattern, replacement, path.name)).write_text(
            re.sub(pattern, replacement, source), "utf-8"
        )
    error = use_a_page(f"import sys; sys.path.insert(0, {str(tmp_path)!r})", tmp_path / "door", port)
    assert "Traceback" not in error
    assert error.count("does not know uvicorn") == is_noticed


@pytest.mark.slow
def test_another_implementation_serves_if_one_is_gone(tmp_path, port):
    error = use_a_page(f"import sys; sys.modules[{WEBSOCKET.module!r}] = None", tmp_path / "door", port)
    assert "Traceback" not in error
    assert WEBSOCKET.module in "".join(error.split())
