"""A user's annotation may have a name that is undefined at run time."""

import re
import subprocess
import sys

import pytest

from tests.house.checks import modules
from tests.support.patience import PATIENCE

EVALUATES = re.compile(r"\b(signature|getfullargspec|get_annotations|get_type_hints)\(|\b__annotations__\b(?! = )")
#: The modules that may evaluate annotations, each with its reason.
ALLOWED = {
    "support.system.signatures": "tolerates undefined names",
    "wire.codec": "the types of a message's fields define its bytes, so they must exist",
    "functions.parameters": "converts arguments to their annotated types",
    "topics.callback": "converts values to the type of a callback's parameter",
    "conversion.records": "builds the types of a class's fields, so they must exist; an error says so",
    "functions.own_exceptions": "converts the attributes of an exception, and tolerates undefined names",
    "replicas.definition": "converts the arguments of a method, so their types must exist; an error says so",
}
NAMES = """
import os
from zyre.support.system.signatures import annotated_name, signature_of
Count = int
def play(guest: Caller, times: Count, songs: list[Song], volume: "float", last: Song | None, where: os.Missing): ...
print(*map(annotated_name, signature_of(play).parameters.values()), sep=",")
"""
PAGE = """
import functools
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from music import Song
    from zyre.web import Caller

def logged(function):
    @functools.wraps(function)
    def wrapper(*arguments, **named):
        return function(*arguments, **named)
    return wrapper

def start(page):
    @page.call
    @logged
    def play(guest: Caller, songs: list[Song], times: int) -> list[Song]:
        return songs * times
"""


def test_only_the_known_modules_evaluate_annotations():
    sources = {name: path.read_text("utf-8") for name, path in modules().items()}
    reading = {name for name, source in sources.items() if re.search(r"\b(inspect|typing|annotationlib)\b", source)}
    assert {name for name in reading if EVALUATES.search(sources[name])} == ALLOWED.keys()


@pytest.mark.slow
def test_the_names_of_types_are_read_without_an_error():
    names = subprocess.check_output([sys.executable, "-c", NAMES], text=True, timeout=PATIENCE)
    assert names.strip().split(",") == ["Caller", "int", "list", "float", "Song | None", "os.Missing"]


@pytest.mark.slow
def test_the_call_of_a_page_runs_and_is_checked(tmp_path, port):
    from tests.pages.host import Guest, Host  # here, because not every build of Python has the extra web

    (tmp_path / "index.html").write_text("<h1>Jukebox</h1>")
    (tmp_path / "program.py").write_text(PAGE)
    with Host("--add", tmp_path, "--only", "none", port=port) as host, Guest(host.url) as guest:
        assert guest.call("play", songs=["a"], times=2) == ["a", "a"]
        assert "must be of the type list" in guest.post("play", songs="a", times=2).text
