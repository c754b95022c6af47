"""All short histories of three voters, in any order of events.

    python -m tests.eventlog.exhaustive --elections 2 --records 2 --crashes 1

Each state has the three members, their disks, and all messages that were ever sent. From there, every message can
arrive, again or for the first time, and each member can restart, or try to become the leader. Thus messages are lost,
repeated and reordered in all ways. The search goes breadth-first, so a complaint comes with the shortest history that
leads to it.
"""

from __future__ import annotations

import argparse
from collections import deque
from typing import NamedTuple

from zyre.eventlog.agreed.consensus import Ballot, Base, Consensus, Entries, Entry, Role, Saved

VOTERS = tuple(bytes([number]) * 16 for number in (1, 2, 3))
EMPTY = Saved(Ballot(0, b""), Base(0, 0, VOTERS))
#: Attributes without influence on what follows: times stand still here, and writes are on disk at once.
IDLE = {"_deadline", "_last_seen", "_leader_until", "_chance", "outbox", "writes", "planned", "done", "on_confirmed"}


#: Every message of any history, with sender and receiver, and its number. Numbers are quickly compared.
SENT: dict = {}
MESSAGES: list = []


def number_of(message):
    if message not in SENT:
        SENT[message] = len(MESSAGES)
        MESSAGES.append(message)
    return SENT[message]


class State(NamedTuple):
    members: tuple[Consensus, ...]
    disks: tuple[Saved, ...]
    messages: frozenset
    """Numbers of the messages in ``SENT``."""
    crashes: int
    elections: int
    records: int
    leaders: frozenset
    """(term, member) of all elections."""
    committed: tuple
    """The longest sequence that a member took for committed."""

    def key(self):
        members = tuple(
            tuple(frozen(value) for name, value in vars(member).items() if name not in IDLE) for member in self.members
        )
        return members, self.disks, self.messages, self.crashes, self.elections, self.records


def frozen(value):
    if isinstance(value, dict):
        return frozenset(value.items())
    return tuple(value) if isinstance(value, (list, deque)) else value


def copy(member):
    made = object.__new__(Consensus)
    for name, value in vars(member).items():
        setattr(made, name, value.copy() if isinstance(value, (dict, list, deque)) else value)
    return made


def born(number, saved):
    member = Consensus(VOTERS[number], saved, lambda: 0.0, 0.0)
    member.present = tuple(voter for voter in VOTERS if voter != VOTERS[number])
    return member


def performed(disk, write):
    """The content of a disk after a write."""
    if isinstance(write, Ballot):
        return disk._replace(ballot=write)
    assert isinstance(write, Entries)
    return disk._replace(entries=(*disk.entries[: write.first - 1], *write.entries))


def steps(state, elections, records, crashes):
    """Yield each event that can come next: its name, the number of the member, and what it does to it."""
    for sender, receiver, message in map(MESSAGES.__getitem__, state.messages):
        yield f"{type(message).__name__} arrives", receiver, lambda m, s=sender, x=message: m.receive(VOTERS[s], x, 0.0)
    for number, member in enumerate(state.members):
        # At first, all members are equal: it is enough that the first one begins.
        if state.elections < elections and member.role is not Role.LEADER and (state.elections or not number):
            yield "an election begins", number, lambda m: m.campaign(0.0, trial=False)
        if member.role is Role.LEADER and state.records < records:
            content = b"%d" % state.records
            yield "a record is appended", number, lambda m, c=content: m.propose((Entry(m.term, c),), 0.0)
        if state.crashes < crashes:
            yield "it crashes", number, born


def after(state, name, number, action):
    members, disks = list(state.members), list(state.disks)
    crashes, records = state.crashes, state.records + (name == "a record is appended")
    elections = state.elections + (name == "an election begins")
    if action is born:
        member = born(number, disks[number])
        crashes += 1
    else:
        member = copy(members[number])
        action(member)
        while member.writes:
            disks[number] = performed(disks[number], member.writes.pop(0))
            member.written(member.planned - len(member.writes), 0.0)
    sent = {number_of((number, VOTERS.index(peer), message)) for peer, message in member.outbox}
    member.outbox.clear()
    members[number] = member
    leaders = state.leaders | ({(member.term, number)} if member.role is Role.LEADER else set())
    committed = tuple(member.entries(1, member.commit))
    longest = max(state.committed, committed, key=len)
    made = State(
        tuple(members), tuple(disks), state.messages.union(sent), crashes, elections, records, leaders, longest
    )
    check(made, committed)
    return made


def check(state, committed):
    assert len({term for term, _ in state.leaders}) == len(state.leaders), f"two leaders of one term: {state.leaders}"
    assert state.committed[: len(committed)] == committed, f"{committed} contradicts {state.committed}"
    assert not any(member.contradictions for member in state.members)


def lead(state):
    """Let the first member win an election with the vote of the second one, and commit a record that the third one does
    not have."""
    for event, member in (
        ("an election begins", 0),
        ("Ask arrives", 1),
        ("Vote arrives", 0),
        ("a record is appended", 0),
        *[("Append arrives", 1), ("Stored arrives", 0)] * 4,
    ):
        for name, number, action in list(steps(state, 1, 1, 0)):
            if (name, number) == (event, member):
                state = after(state, name, number, action)
    assert state.committed[-1].content
    return state


def explore(elections, records, crashes, most=10**9, is_led=False):
    """Visit up to ``most`` states. Return how many there were, and the most records that were committed. With
    ``is_led``, begin after a first election."""
    first = State(tuple(born(n, EMPTY) for n in range(3)), (EMPTY,) * 3, frozenset(), 0, 0, 0, frozenset(), ())
    if is_led:
        first = lead(first)
    seen = {hash(first.key())}
    waiting = deque([(first, ())])
    longest = 0
    while waiting and len(seen) < most:
        state, history = waiting.popleft()
        longest = max(longest, sum(bool(entry.content) for entry in state.committed))
        for name, number, action in steps(state, elections, records, crashes):
            try:
                following = after(state, name, number, action)
            except Exception as error:
                raise AssertionError("\n".join([*history, f"member {number + 1}: {name}", str(error)])) from error
            key = hash(following.key())
            if key not in seen:
                seen.add(key)
                waiting.append((following, (*history, f"member {number + 1}: {name}")))
    return len(seen), longest


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--elections", type=int, default=2)
    parser.add_argument("--records", type=int, default=1)
    parser.add_argument("--crashes", type=int, default=0)
    parser.add_argument("--led", action="store_true", help="begin after a first election")
    parser.add_argument("--most", type=int, default=10**6, help="number of states to visit")
    options = parser.parse_args()
    states, longest = explore(options.elections, options.records, options.crashes, options.most, options.led)
    print(f"{states:,} states; up to {longest} committed records; no contradiction")


if __name__ == "__main__":
    main()
