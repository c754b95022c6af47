"""Lists and cancels the jobs of all members of a group: a state machine."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from zyre.identity import PeerId
from zyre.jobs.contacts import Contacts
from zyre.jobs.issuer import Issuer
from zyre.jobs.store import JobStore
from zyre.jobs.wire import SURVEY, Flag, List, Listed, Row, SurveyMessage, TakeBack, TakenBack
from zyre.services.machine import Frames

__all__ = ["Answers", "Survey"]

#: Largest number of rows in one message with a list of jobs.
_MAX_ROWS: Final = 500
#: Value of ``state`` in a request for the jobs of all states.
_ALL_STATES: Final = -1


class Answers:
    """Collects the replies to a request that this node has sent to all members of the group."""

    def __init__(self, missing: set[PeerId], state: int = _ALL_STATES, limit: int | None = None) -> None:
        self.missing = missing
        """Members that have not answered completely."""
        self.lost: list[PeerId] = []
        """Members that have gone before their answer was complete, and may still have jobs."""
        self.rows: list[tuple[PeerId, bytes, Row]] = []
        """For each listed job: its issuer, the id of that issuer's queue, and the job's row."""
        self.cancelled: list[tuple[bytes, int]] = []
        """For each cancelled job: the id of its issuer's queue, and its number in that queue."""
        self.state = state
        self.limit = limit
        """No further pages are requested from a member once it has sent this many rows."""
        self.counts: dict[PeerId, int] = {}


class Survey:
    """Sends list and cancel requests to the other members of a group, and answers theirs."""

    def __init__(
        self, group: str, book: JobStore, issuer: Issuer, contacts: Contacts, send: Callable[[PeerId, Frames], None]
    ) -> None:
        self.members: set[PeerId] = set()
        """Other members whose programs use jobs."""
        self.has_updates = False
        """Whether a member has come, left or replied since the waiting callers were last woken."""
        self._group = group
        self._book = book
        self._issuer = issuer
        self._contacts = contacts
        self._send = send
        self._open: dict[int, Answers] = {}
        self._last = 0

    # -- requests of the program -------------------------------------------------------------------------------------

    def list(self, state: int | None, limit: int | None) -> tuple[int, Answers]:
        """Ask all other members for their lists of jobs. Returns the number of the request, which ``end`` needs, and
        the object that collects the answers."""
        answers = Answers(self._contacts.with_jobs(self.members), _ALL_STATES if state is None else state, limit)
        request = self._begin(answers)
        for peer in sorted(answers.missing):
            self._ask_for_rows(peer, request, 0, answers)
        return request, answers

    def cancel(self, queue: bytes, numbers: Sequence[int]) -> tuple[int, Answers]:
        """Cancel jobs of the queue with the id ``queue``. We don't know which member owns that queue, so all are
        asked."""
        answers = Answers(self._contacts.with_jobs(self.members))
        request = self._begin(answers)
        for peer in sorted(answers.missing):
            self._send_message(peer, TakeBack(self._group, request, queue, tuple(numbers)))
        return request, answers

    def end(self, request: int) -> None:
        """Ignore later answers to a request."""
        self._open.pop(request, None)

    def _begin(self, answers: Answers) -> int:
        self._last = (self._last + 1) % (1 << 32)
        self._open[self._last] = answers
        return self._last

    def _ask_for_rows(self, peer: PeerId, request: int, after: int, answers: Answers) -> None:
        self._send_message(peer, List(self._group, request, after, answers.state))

    def _send_message(self, peer: PeerId, message: SurveyMessage) -> None:
        self._send(peer, (SURVEY.encode(message),))

    # -- members -----------------------------------------------------------------------------------------------------

    def member_here(self, peer: PeerId) -> None:
        """Remember a member that uses jobs."""
        self.has_updates |= peer not in self.members
        self.members.add(peer)

    @property
    def unanswered(self) -> Sequence[PeerId]:
        """The members that have not answered our handshake. They may be slow, or not use jobs."""
        return sorted(self._contacts.others - self.members)

    def member_left(self, peer: PeerId, *, is_orderly: bool) -> None:
        """Do not wait for the answers of a member that is gone."""
        self.members.discard(peer)
        self.has_updates = True
        for answers in self._open.values():
            if peer in answers.missing and (peer in answers.counts or not is_orderly):
                answers.lost.append(peer)
            answers.missing.discard(peer)

    def receive(self, peer: PeerId, message: SurveyMessage) -> None:
        """Process a request or a reply."""
        self.has_updates = True
        if isinstance(message, List):
            self._on_list(peer, message)
        elif isinstance(message, TakeBack):
            cancelled = self._issuer.cancel(message.numbers) if message.queue == self._book.queue else []
            self._send_message(peer, TakenBack(self._group, message.request, message.queue, tuple(cancelled)))
        else:
            answers = self._open.get(message.request)
            if answers is None or peer not in answers.missing:
                return
            if isinstance(message, Listed):
                self._on_listed(peer, message, answers)
            else:
                answers.missing.discard(peer)
                answers.cancelled += [(message.queue, number) for number in message.numbers]

    def _on_list(self, peer: PeerId, message: List) -> None:
        state = None if message.state == _ALL_STATES else message.state
        found = self._book.rows(self._group, min(message.after, 1 << 62), _MAX_ROWS, state)
        rows = tuple(map(self._issuer.explain, found))
        flags = Flag.HAS_MORE if len(rows) == _MAX_ROWS else 0
        self._send_message(peer, Listed(self._group, message.request, flags, self._book.queue, rows))

    def _on_listed(self, peer: PeerId, message: Listed, answers: Answers) -> None:
        rows = message.rows
        count = answers.counts[peer] = answers.counts.get(peer, 0) + len(rows)
        answers.rows += [(peer, message.queue, row) for row in rows]
        if message.flags & Flag.HAS_MORE and rows and (answers.limit is None or count < answers.limit):
            self._ask_for_rows(peer, message.request, rows[-1].number, answers)
        else:
            answers.missing.discard(peer)
