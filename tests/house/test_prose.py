"""The prose of the project names its subjects: words that hide a subject, or that few readers know, stay rare.

Docstrings, comments, Markdown and the names of tests are measured. Code between backquotes is not prose.
"""

import re
from pathlib import Path

import pytest

from tests.house.checks import ROOT

#: Words, and how many of them are allowed in 1,000 words.
LIMITS = {
    r"who|whom|whose|whoever": 0.5,
    r"somebody|someone|anybody|nobody|everybody": 0.5,
    r"anew|meanwhile|for ever|of late|lest|likewise|aloud": 0.1,
    r"octets?": 0.1,
}
PARTS = {
    "src": "src/**/*",
    "docs": "docs/**/*",
    "tests": "tests/**/*",
    "examples": "examples/**/*",
    "bench": "bench/**/*",
    "pages": "*",
}
MOST_SHOWN = 20

Line = tuple[int, str]

#: Strings and comments: a string that begins its line is a docstring, other strings are skipped. The modules ast and
#: tokenize would take twenty times as long.
_PYTHON = re.compile(
    r"""
    ^[ ]*( \"{3}[\s\S]*?\"{3} | "[^"\n]+"$ )
    | \"{3}[\s\S]*?\"{3} | '{3}[\s\S]*?'{3}
    | "(?:\\.|[^"\\\n])*" | '(?:\\.|[^'\\\n])*'
    | (\#.*)
    """,
    re.MULTILINE | re.VERBOSE,
)


def python_prose(source):
    """The lines of all docstrings, also of attributes, and all comments, with their numbers."""
    number, counted = 1, 0
    for found in _PYTHON.finditer(source):
        docstring, comment = found.groups()
        if docstring or comment:
            number += source.count("\n", counted, found.start())
            counted = found.start()
            yield from enumerate((docstring or comment).splitlines(), number)


def markdown_prose(text):
    """The lines outside of code blocks, with their numbers."""
    is_code = False
    for number, line in enumerate(text.splitlines(), 1):
        if line.lstrip().startswith("```"):
            is_code = not is_code
        elif not is_code:
            yield number, line


def names_of_tests(source):
    """The names of all test functions as words, with the numbers of their lines."""
    for number, line in enumerate(source.splitlines(), 1):
        if found := re.match(r" *(?:async )?def test_(\w+)", line):
            yield number, found[1].replace("_", " ")


def complaints(prose):
    """For each limit that is exceeded: the rate, and the lines with these words as FILE:LINE."""
    lines = {
        f"{file}:{number}": re.sub(r"(`+).*?\1", "", line) for file, found in prose.items() for number, line in found
    }
    text = "\n".join(lines.values())
    words = len(re.findall(r"[A-Za-z']+", text))
    found = []
    for pattern, limit in LIMITS.items():
        word = re.compile(rf"\b(?:{pattern})\b", re.IGNORECASE)
        rate = 1000 * len(word.findall(text)) / max(words, 1)
        if rate > limit:
            counts = {place: len(word.findall(line)) for place, line in lines.items()}
            worst = sorted(filter(counts.get, counts), key=counts.__getitem__, reverse=True)[:MOST_SHOWN]
            found.append(f"{rate:.1f} of 1,000 words are {pattern}; {limit} are allowed")
            found += [f"{place}: {lines[place].strip()}" for place in worst]
    return found


@pytest.mark.slow
@pytest.mark.parametrize("part", PARTS)
def test_sentences_name_their_subject(part):
    prose = {}
    for path in sorted(ROOT.glob(PARTS[part])):
        name = path.relative_to(ROOT).as_posix()
        if path.suffix in (".py", ".md") and path != Path(__file__):
            read = python_prose if path.suffix == ".py" else markdown_prose
            prose[name] = list(read(path.read_text("utf-8")))
    if found := complaints(prose):
        pytest.fail("\n".join(found), pytrace=False)


def test_names_of_tests_name_their_subject():
    names = {
        path.relative_to(ROOT).as_posix(): list(names_of_tests(path.read_text("utf-8")))
        for path in sorted(ROOT.glob("tests/**/*.py"))
    }
    if found := complaints(names):
        pytest.fail("\n".join(found), pytrace=False)


def test_a_hidden_subject_is_reported():
    source = '"""Who comes late."""\nx = "who"  # whoever\nclass A:\n    y = 1\n    """Of\n    nobody."""\n'
    prose = {"a.py": list(python_prose(source)), "b.md": list(markdown_prose("whom\n```\nwho\n```\n`who` whose"))}
    found = "\n".join(complaints(prose))
    assert re.findall(r"^\S+:\d+", found, re.MULTILINE) == ["a.py:1", "a.py:2", "b.md:1", "b.md:5", "a.py:6"]
    assert complaints({"a.py": list(names_of_tests("\ndef test_who_is_late(): pass\n"))})[1:] == ["a.py:2: who is late"]


def test_a_rare_word_is_allowed():
    assert complaints({"a.md": [(1, "Whose turn it is. " + "Plain words. " * 1000)]}) == []
