"""The questions of a vote or a talk, and the counting of their answers.

The answers to a question are a map in the shared state, keyed by the uuid of each guest. So a guest has only one
answer, and all pages and computers get the same count. ``zyre-question.js`` reads the tally of that map
while the question is open, and ``ballots.py`` decides what counts after that.
"""

from __future__ import annotations

import re
import unicodedata
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from hashlib import blake2b
from typing import Any, Final

__all__ = ["DEFAULT_SECONDS", "KINDS", "answers_name", "count_answers", "hidden_among", "new_question"]

KINDS: Final = ("one", "several", "scale", "words", "text")
#: The length of a quiz's countdown, unless the speaker sets another.
DEFAULT_SECONDS: Final = 30

_UUID: Final = re.compile(r"[0-9A-F]{32}\Z")
_DOTLESS_I: Final = "\N{LATIN SMALL LETTER DOTLESS I}"
#: Small letters that turn into others when a word is written in capitals and back.
_VARIANTS: Final = str.maketrans(
    {"\N{LATIN SMALL LETTER SHARP S}": "ss", "\N{GREEK SMALL LETTER FINAL SIGMA}": "\N{GREEK SMALL LETTER SIGMA}"}
)


def new_question(text: str, options: Sequence[str] = (), kind: str = "one", salt: object = "") -> dict[str, Any]:
    """Return a question in the form that pages read. ``kind`` is one of ``KINDS``. Its id is a hash of all arguments,
    so equal questions share their answers unless their ``salt`` differs."""
    name = blake2b(ascii((text, list(options), kind, salt)).encode(), digest_size=8).hexdigest()
    return {"id": name, "text": text, "options": list(options), "kind": kind}


def answers_name(question: Mapping[str, Any]) -> str:
    """Return the name of the map with the answers."""
    return f"answers {question['id']}"


def count_answers(question: Mapping[str, Any], answers: Mapping[str, Any]) -> dict[str, int]:
    """Return how many guests chose each option, or gave each free text. Invalid entries in ``answers`` are ignored.

    The words of a cloud are counted without regard to case, under the spelling that most guests typed.
    """
    counts = Counter(dict.fromkeys(question["options"], 0))
    for uuid, answer in answers.items():
        given = answer if isinstance(answer, list) and question["kind"] in ("several", "words") else [answer]
        texts = {text for text in given if isinstance(text, str) and text}
        if _UUID.match(uuid):
            counts.update(texts & set(question["options"]) if question["options"] else texts)
    if question["options"]:
        return dict(counts)
    return dict(_by_frequency(_merge_spellings(counts) if question["kind"] == "words" else counts))


def hidden_among(question: Mapping[str, Any], texts: Collection[str], hidden: Collection[str]) -> set[str]:
    """Return those of the counted texts that the speaker has hidden. A word is hidden in all its spellings."""
    key_of = _keys_among([*texts, *hidden]) if question["kind"] == "words" else str
    keys = set(map(key_of, hidden))
    return {text for text in texts if key_of(text) in keys}


def _by_frequency(counts: Mapping[str, int]) -> list[tuple[str, int]]:
    return sorted(counts.items(), key=lambda pair: (-pair[1], pair[0]))


def _merge_spellings(counts: Mapping[str, int]) -> Counter[str]:
    """Add the count of each spelling to the most frequent spelling of the same word."""
    key_of = _keys_among(counts)
    spellings: dict[str, str] = {}
    merged: Counter[str] = Counter()
    for word, count in _by_frequency(counts):
        merged[spellings.setdefault(key_of(word), word)] += count
    return merged


def _keys_among(words: Iterable[str]) -> Callable[[str], str]:
    """Return the function that gives all spellings of a word the same key, as ``talk/words.js`` does.

    In Turkish, I is the capital of the dotless i, which is another letter than i. So I counts as a dotless i if
    somebody has written the same word with one.
    """
    turkish = {_fold_as_turkish(word) for word in words if _DOTLESS_I in word}
    return lambda word: key if (key := _fold_as_turkish(word)) in turkish else _fold(word)


def _fold_as_turkish(word: str) -> str:
    return _fold(word.replace("I", _DOTLESS_I))


def _fold(word: str) -> str:
    """Return a word without its case. We avoid ``casefold()``, because browsers lack it and must count alike."""
    return unicodedata.normalize("NFKC", word).lower().replace("i\N{COMBINING DOT ABOVE}", "i").translate(_VARIANTS)
