"""The API reference shows every public class and method with a typed signature. The names come from the code."""

import builtins
import inspect
import re
import subprocess
import sys
from importlib import import_module
from xml.etree import ElementTree

import pytest

import zyre
from tests.docs.api import SITE, names
from tests.support.patience import patience

#: What Python prints for a placeholder or for the inside of an object, and types that a program cannot name.
UNREADABLE = re.compile(r"Ellipsis|<(?!class )[^<>]*>|0x[0-9a-f]{6}|functools|ForwardRef|~zyre|\b_[A-Z]|ServiceNode")
#: A page with more signatures is too long to look through, and is to be divided in reference.toml.
MOST_SIGNATURES = 160
#: The documented modules, except those that promise only their names.
MODULES = (
    *("zyre", "zyre.requests", "zyre.config", "zyre.errors", "zyre.events", "zyre.gossip", "zyre.groups", "zyre.node"),
    *("zyre.sockets", "zyre.sockets.errors", "zyre.streams", "zyre.testing"),
    *("zyre.files", "zyre.share", "zyre.localsend", "zyre.filemq", "zyre.web", "zyre.guests", "zyre.bridge"),
    *("zyre.bridge.mqtt", "zyre.bridge.nats", "zyre.state", "zyre.documents", "zyre.eventlog", "zyre.clock"),
    *("zyre.timeline", "zyre.jobs", "zyre.compute", "zyre.logs", "zyre.metrics", "zyre.recording", "zyre.triggers"),
    *("zyre.vitals", "zyre.doctor", "zyre.devices", "zyre.services"),
    *("zyre.pyre", "zyre.pyre.zactor", "zyre.pyre.zbeacon", "zyre.pyre.zhelper", "zyre.pyre.zsocket"),
)


def public_classes():
    return {entry.path: entry.value for entry in names.public_names().values() if inspect.isclass(entry.value)}


def test_all_that_the_documented_modules_export_is_public():
    exported = {
        f"{module.__name__}.{name}": names.key_of(name, getattr(module, name))
        for module in map(import_module, MODULES)
        for name in getattr(module, "__all__", ())
        if not inspect.ismodule(getattr(module, name))
    }
    assert [path for path, key in exported.items() if key not in names.public_names()] == []


def test_classes_that_methods_return_are_public():
    """Regression test: ``Lock`` and ``Answers`` were missing, because no module exports them."""
    found = {kind.__name__ for kind in public_classes().values()}
    assert {"Lock", "AsyncLock", "Answers", "Results", "SharedDoc", "Headers", "Feed"} <= found


def test_no_public_member_leads_into_the_engine():
    """Such a member is internal, and belongs into the table ``internal`` of reference.toml."""
    inner = [entry for entry in names.public_names().values() if entry.path.startswith(("zyre.core.", "zyre.engine."))]
    assert [(entry.path, entry.returned_by) for entry in inner] == []


def test_the_members_that_are_listed_as_internal_exist():
    for path, members in names.LAYOUT["internal"].items():
        module, _, name = path.rpartition(".")
        kind = getattr(import_module(module), name)
        existing = {*dir(kind), *(name for base in kind.__mro__ for name in inspect.get_annotations(base))}
        assert set(members.split()) - existing == set(), path


@pytest.mark.slow
def test_each_public_class_has_one_entry(tmp_path):
    """Reads the pages that Sphinx gets, because building them takes too long for the gate."""
    subprocess.run([sys.executable, SITE / "reference.py", tmp_path / "source"], check=True)
    pages = "".join(path.read_text(encoding="utf-8") for path in (tmp_path / "source").iterdir())
    entries = re.findall(r"^\.\. auto(?:class|exception):: ([\w.]+)", pages, re.MULTILINE)
    assert sorted(entries) == sorted(public_classes())


def build(folder):
    """Build the reference alone, as XML. Returns its signatures by page."""
    source, output = folder / "source", folder / "xml"
    sphinx = ["-m", "sphinx", "-q", "-b", "xml", "-c", SITE, "-D", "root_doc=index", source, output]
    for arguments in ([SITE / "reference.py", source], sphinx):
        done = subprocess.run([sys.executable, *arguments], capture_output=True, text=True)
        assert (done.returncode, "WARNING" in done.stderr or "ERROR" in done.stderr) == (0, False), done.stderr
    return {path.stem: list(ElementTree.parse(path).iter("desc_signature")) for path in output.glob("*.xml")}


def text_of(element):
    return " ".join("".join(element.itertext()).split())


def path_of(signature):
    return f"{signature.get('module')}.{signature.get('fullname')}"


def missing_members(path, kind, shown):
    """The members of a class that are shown neither with it nor with a class from which it gets them."""
    paths = {kind: path for path, kind in public_classes().items()}
    owners = [paths[base] for base in kind.__mro__ if base in paths] + ["zyre.Node"] * (kind is zyre.AsyncNode)
    return [f"{path}.{name}" for name in names.public_members(kind) if all(f"{o}.{name}" not in shown for o in owners)]


def is_typed(signature):
    """Whether each parameter has a type, and a function or method also its result."""
    parameters = [text_of(parameter) for parameter in signature.iter("desc_parameter")]
    is_class = re.match("class |exception ", text_of(signature))
    is_function = signature.find("desc_parameterlist") is not None and not is_class
    has_result = not is_function or signature.find("desc_returns") is not None
    return has_result and all(":" in parameter or parameter in ("*", "/") for parameter in parameters)


@pytest.mark.full
@pytest.mark.timeout(patience(300))
def test_the_reference_has_every_public_name_with_a_readable_signature(tmp_path):
    pages = build(tmp_path)
    signatures = [signature for page in pages.values() for signature in page]
    shown = set(map(path_of, signatures))
    classes = {path: kind for path, kind in public_classes().items() if not kind.__name__.startswith("Base")}
    links = {text_of(link) for signature in signatures for link in signature.iter("reference")}
    faults = {
        "missing": [entry.path for entry in names.public_names().values() if entry.path not in shown],
        "missing members": [name for path, kind in classes.items() for name in missing_members(path, kind, shown)],
        "unreadable": [text for text in map(text_of, signatures) if UNREADABLE.search(text)],
        "without types": [text_of(signature) for signature in signatures if not is_typed(signature)],
        "links from built-in types": sorted(links & set(vars(builtins))),
        "too long": [name for name, page in pages.items() if len(page) > MOST_SIGNATURES],
    }
    assert {fault: found for fault, found in faults.items() if found} == {}

    errors = {path for path, kind in classes.items() if issubclass(kind, BaseException)}
    assert {name for name, page in pages.items() if errors & set(map(path_of, page))} == {"errors", "socket-errors"}
    requests = [text_of(signature) for signature in signatures if path_of(signature) == "zyre.Node.request"]
    assert [("..." in text, text.endswith("Reply")) for text in requests] == [(False, True)] * 2
