"""The questions of a vote or a talk, and the count of their answers.

The answers to a question are a map in the shared state, with the uuid of each guest as key. So each guest has one, and
every page and every computer counts the same. ``zyre-question.js`` reads the tally of that map.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from hashlib import blake2b
from typing import Any, Final

__all__ = ["KINDS", "answers_name", "count_answers", "new_question"]

KINDS: Final = ("one", "several", "scale", "words", "text")

_UUID: Final = re.compile(r"[0-9A-F]{32}\Z")


def new_question(text: str, options: Sequence[str] = (), kind: str = "one", salt: object = "") -> dict[str, Any]:
    """Return a question for pages. ``kind`` is one of ``KINDS``. Equal questions with an equal ``salt`` have the same
    answers."""
    name = blake2b(ascii((text, list(options), kind, salt)).encode(), digest_size=8).hexdigest()
    return {"id": name, "text": text, "options": list(options), "kind": kind}


def answers_name(question: Mapping[str, Any]) -> str:
    """Return the name of the map with the answers."""
    return f"answers {question['id']}"


def count_answers(question: Mapping[str, Any], answers: Mapping[str, Any]) -> dict[str, int]:
    """Return the number of guests for each option, or for each text. Values that are no answers do not count."""
    counts = Counter(dict.fromkeys(question["options"], 0))
    for uuid, answer in answers.items():
        given = answer if isinstance(answer, list) and question["kind"] in ("several", "words") else [answer]
        texts = {text for text in given if isinstance(text, str) and text}
        if _UUID.match(uuid):
            counts.update(texts & set(question["options"]) if question["options"] else texts)
    return dict(counts if question["options"] else sorted(counts.items(), key=lambda pair: (-pair[1], pair[0])))
