"""Decides which answers of a vote or talk count: those that reached a computer while their question was open.

Guests write their answers to the shared state, and the gateway stamps each write with the time of its arrival. Only
hosts and programs can write the plain keys that close a question, and the earliest of their times is the deadline:

    key          closes the question
    ended ID     when it is written
    right ID     when it is written. It has the right options of a quiz
    open ID      ``seconds`` after it was written, if that field is not 0

A late write can replace an answer that has counted. So when a question closes, we copy its answers to the map
``counted``, which has ``{ID: [answer, time]}`` for each guest, and their totals to the key ``result ID``. Both follow
from the state alone, so a restarted program and a second computer come to the same result.

That copy is made a moment later, and the program may be killed before it. Another computer may also take a late write
before it knows of the deadline. So a write that replaces a punctual answer also stores that ``[answer, time]`` in the
map ``replaced ID``.
"""

from __future__ import annotations

import json
import re
import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, Final, NamedTuple

from zyre.errors import StoreError
from zyre.state.guest_access import Entry, GuestAccess
from zyre.state.guest_writes import DELETED, Quota
from zyre.state.replica import MAP, Slot
from zyre.state.shared import blind
from zyre.state.wrong_clocks import SECOND
from zyre.web.site.page import Page

__all__ = ["Answer", "Ballots"]

_UUID: Final = re.compile(r"[0-9A-F]{32}\Z")
_ANSWERS: Final = f"{MAP}answers "
_REPLACED: Final = f"{MAP}replaced "
#: Seconds between two passes while the state keeps changing.
_PASS_INTERVAL: Final = 0.03
#: Maximum size in bytes of one guest's counted answers, and of the texts in a result. A value of the state has 64 KiB.
_MAX_VALUE_BYTES: Final = 60_000
#: Maximum number of different answers in a result. Pages show fewer, and the file of results has all.
_MAX_LISTED: Final = 200


class Answer(NamedTuple):
    """A text or a list of texts, and the time of its arrival in microseconds of the cluster's clock."""

    value: str | list[str]
    time: int


class Ballots:
    """The answers of a page. Any thread may use it."""

    def __init__(self, page: Page) -> None:
        self.on_change: Callable[[set[str]], None] = lambda names: None
        """Called after a pass, with the plain keys and the names of the maps that have changed."""
        self.version = 0
        """Rises whenever the state has changed."""
        self._state, self._clock = blind(page.state), page.node.clock
        self._guard, self._wake, self._is_ending = threading.RLock(), threading.Event(), False
        self._access = GuestAccess(page.state, Quota(0, 0), self._wake.set)
        self._access.before_replacing = _save_answer
        self._entries: defaultdict[str, dict[str, Entry]] = defaultdict(dict)
        """A copy of the state, by section and key."""
        self._countdowns: dict[str, int] = {}
        """The deadlines of the questions that are still open."""
        self._page = page

    def start(self) -> None:
        """Follow the state until the page ends."""
        self._wake.set()
        self._page.every(_PASS_INTERVAL, self._wait_and_settle)
        self._page.on_end(self._stop)

    def _stop(self) -> None:
        self._is_ending = True
        self._wake.set()

    def _wait_and_settle(self) -> None:
        if not self._is_ending:
            with self._guard:
                deadline = min(self._countdowns.values(), default=None)
            self._wake.wait(None if deadline is None else min(deadline / SECOND - self._clock.now(), 1.0))
            self._wake.clear()
        with self.settled():
            pass

    @contextmanager
    def settled(self) -> Iterator[None]:
        """Bring the results up to date, and keep them unchanged within the block. Call the methods below within it."""
        self._state.get("slide")  # a read waits until the other computers have sent their values
        with self._guard:
            names: set[str] = set()
            # The second pass reads what the first has written, and any answer that has arrived in between.
            for _ in range(2):
                changed = self._take()
                self._settle(self._concerned_by(changed))
                names |= changed
            if names:
                self.version += 1
                self.on_change(names)
            yield

    def entries(self, name: str = "") -> Mapping[str, Entry]:
        """Return the entries of a map, or the plain keys."""
        return {key: one for key, one in self._entries[name and MAP + name].items() if one.value is not DELETED}

    def is_closed(self, question: str) -> bool:
        """Whether the question with this id takes no more answers."""
        return self._plain(f"result {question}") is not None

    def answers(self, question: str) -> dict[str, Answer]:
        """Return the answers that count, by the uuids of their guests."""
        if self.is_closed(question):
            return {uuid: Answer(*card[question]) for uuid, card in self._cards().items() if question in card}
        found = {uuid: _answer_in(entry) for uuid, entry in self._entries[_ANSWERS + question].items()}
        return {uuid: answer for uuid, answer in found.items() if answer}

    def values(self, question: str) -> dict[str, str | list[str]]:
        """Like ``answers``, without the times."""
        return {uuid: answer.value for uuid, answer in self.answers(question).items()}

    def _take(self) -> set[str]:
        """Update our copy. Returns the names of what has changed."""
        changed = set()
        for entry in self._access.take():
            self._entries[entry.section][entry.key] = entry
            changed.add(entry.section.removeprefix(MAP) or entry.key)
        return changed

    def _concerned_by(self, changed: set[str]) -> set[str]:
        """Return the ids of the questions that may need another result."""
        if "counted" in changed:  # another computer may have counted before it had all answers
            changed = changed | {key for key in self._entries[""] if key.startswith("result ")}
        return {name.partition(" ")[2] for name in changed if _is_of_question(name)} | set(self._countdowns)

    def _plain(self, key: str) -> Entry | None:
        entry = self._entries[""].get(key)
        return None if entry is None or entry.value is DELETED else entry

    def _cards(self) -> dict[str, dict[str, Any]]:
        """Return the map ``counted``, without the entries that guests have written there themselves."""
        return {uuid: entry.value for uuid, entry in self.entries("counted").items() if not entry.guest}

    def _deadline(self, question: str) -> int | None:
        """Return the time at which a question has closed, or None if it is open."""
        times = [entry.time for name in ("ended", "right") if (entry := self._plain(f"{name} {question}"))]
        self._countdowns.pop(question, None)
        opened, result = self._plain(f"open {question}"), self._plain(f"result {question}")
        if opened and (end := _end_of_countdown(opened)):
            # The clock of another computer may have reached the end a moment before ours.
            if times or self._clock.now() * SECOND >= end or (result and result.value["at"] == end):
                times.append(end)
            else:
                self._countdowns[question] = end
        return min(times, default=None)

    def _settle(self, questions: set[str]) -> None:
        deadlines = {question: self._deadline(question) for question in sorted(questions)}
        deadlines = {question: at for question, at in deadlines.items() if at or self.is_closed(question)}
        if not deadlines:
            return
        stored = self._cards()
        cards = defaultdict(dict, {uuid: dict(card) for uuid, card in stored.items()})
        # If the disk is full, the state keeps the writes and stores them later.
        with suppress(StoreError), self._state.batch():
            for question, deadline in deadlines.items():
                if deadline is None:
                    self._state.pop(f"result {question}", None)
                    for card in cards.values():
                        card.pop(question, None)
                    continue
                self._copy_answers(question, deadline, cards)
                result = _totals([card[question][0] for card in cards.values() if question in card]) | {"at": deadline}
                if result != self._state.get(f"result {question}"):
                    self._state[f"result {question}"] = result
            changes = {uuid: card for uuid, card in cards.items() if card != stored.get(uuid, {})}
            self._state.map("counted").update(changes)

    def _copy_answers(self, question: str, deadline: int, cards: defaultdict[str, dict[str, Any]]) -> None:
        for uuid, latest in self._entries[_ANSWERS + question].items():
            card = cards[uuid]
            answer = (
                _answer_in(latest) if latest.time <= deadline else self._last_in_time(question, uuid, card, deadline)
            )
            if answer is None:
                card.pop(question, None)
            elif card.get(question) != [*answer] and _size([card, answer]) <= _MAX_VALUE_BYTES:
                card[question] = [*answer]

    def _last_in_time(self, question: str, uuid: str, card: Mapping[str, Any], deadline: int) -> Answer | None:
        """Return the answer that a guest had at the deadline, if the guest has changed it since."""
        known = [Answer(*card[question])] if question in card else []
        saved = self._entries[_REPLACED + question].get(uuid)
        if saved and saved.value is not DELETED and not saved.guest:
            known.append(Answer(*saved.value))
        last = max((one for one in known if one.time <= deadline), key=lambda one: one.time, default=None)
        return last if last and last.value else None


def _is_of_question(name: str) -> bool:
    return name.startswith(("answers ", "ended ", "right ", "open ", "result "))


def _save_answer(entry: Entry, read: Callable[[str], Entry]) -> dict[Slot, Any]:
    """Return the item that saves an answer from a late change."""
    if not entry.section.startswith(_ANSWERS):
        return {}
    question, answer = entry.section.removeprefix(_ANSWERS), _answer_or_blank(entry)
    ended, right, opened = (read(f"{name} {question}") for name in ("ended", "right", "open"))
    times = [one.time for one in (ended, right) if one.value is not DELETED]
    if end := _end_of_countdown(opened):
        times.append(end)
    is_needed = answer.time <= min(times, default=answer.time) and _size(answer) <= _MAX_VALUE_BYTES
    return {(_REPLACED + question, entry.key): [*answer]} if is_needed else {}


def _end_of_countdown(opened: Entry) -> int | None:
    seconds = opened.value.get("seconds") if isinstance(opened.value, dict) else None
    return opened.time + round(seconds * SECOND) if seconds and isinstance(seconds, int | float) else None


def _size(value: object) -> int:
    return len(json.dumps(value))


def _answer_in(entry: Entry) -> Answer | None:
    value = entry.value
    if isinstance(value, list):
        value = list(dict.fromkeys(text for text in value if isinstance(text, str) and text))
    return Answer(value, entry.time) if value and isinstance(value, str | list) and _UUID.match(entry.key) else None


def _answer_or_blank(entry: Entry) -> Answer:
    """A blank answer says that the guest has withdrawn the earlier ones."""
    return _answer_in(entry) or Answer("", entry.time)


def _totals(answers: list[str | list[str]]) -> dict[str, Any]:
    """Return the counts in the form of a page's ``map.tally``, with pairs in place of its maps."""
    counts = Counter(("values", one) for one in answers if isinstance(one, str))
    counts.update(("items", text) for one in answers if isinstance(one, list) for text in one)
    totals: dict[str, Any] = {"values": [], "items": [], "guests": len(answers)}
    room = _MAX_VALUE_BYTES
    for (kind, text), number in sorted(counts.items(), key=lambda pair: (-pair[1], pair[0]))[:_MAX_LISTED]:
        if (size := _size([text, number])) < room:
            totals[kind].append([text, number])
            room -= size + 1
    return totals
