"""The files of a member with a vote."""

import pytest

from tests.support.record_users import MEMBER, WORDS, Agreed, as_after_a_crash, data_file, opened
from zyre.eventlog.agreed.consensus import Ballot, Base, Entries, Entry
from zyre.eventlog.agreed.journal import Commit, Start, Trim


class Member(Agreed):
    """One of two voters."""

    voters = (MEMBER, b"b" * 16)


def test_all_that_was_written_is_read(tmp_path):
    member = Member(tmp_path)
    for word in WORDS[:5]:
        member.add(word)
    member.write(Ballot(7, MEMBER), Entries(4, (Entry(7, b"new"),)), Commit(3))
    member.close()
    member = Member(tmp_path)
    member.close()
    assert member.saved.ballot == Ballot(7, MEMBER)
    assert member.saved.base == Base(0, 0, Member.voters)
    assert [entry.term for entry in member.saved.entries] == [1, 1, 1, 7]
    assert member.saved.commit == 3


@pytest.mark.parametrize(
    ("user", "wrong", "left", "warning"),
    [
        (Member, WORDS[3], [], "goes on without a vote"),
        (Member, WORDS[4], WORDS[:4], "not written completely"),  # nothing was promised with the last write
        (Member, WORDS[5], WORDS[:5], "not written completely"),
        (Member, b"SCORES", WORDS, "its beginning has changed"),
        (Member, b"SCORES\n\0", [], "begins with something else"),
        (Agreed, WORDS[3], WORDS[:3] + WORDS[4:], "1 entries are lost"),  # no other voter relies on a single one
    ],
)
def test_a_damaged_file_costs_the_vote_only_if_a_promise_may_be_lost(tmp_path, caplog, user, wrong, left, warning):
    member = user(tmp_path)
    for word in WORDS[:4]:
        member.add(word)
    member.write(Entries(5, (Entry(1, WORDS[4]),)), Entries(6, (Entry(1, WORDS[5]),)), Commit(4))
    member.close()
    path = data_file(tmp_path)
    path.write_bytes(path.read_bytes().replace(wrong, b"?" * len(wrong)))
    as_after_a_crash(tmp_path)
    assert opened(user, tmp_path) == left
    assert warning in caplog.text
    assert path.with_name(f"{path.name}.damaged").exists() == ("completely" not in warning)


def test_a_closed_file_that_has_lost_its_end_costs_the_vote(tmp_path, caplog):
    opened(Member, tmp_path, *WORDS)
    data_file(tmp_path).write_bytes(data_file(tmp_path).read_bytes()[:-50])
    assert opened(Member, tmp_path) == []
    assert "without a vote" in caplog.text


def test_files_without_needed_entries_are_removed(tmp_path):
    member = Member(tmp_path)
    for word in WORDS * 2:
        member.add(word)
    for _ in range(3):
        member.begin_file(8, Start(MEMBER, 1), Trim(Base(8, 1, Member.voters)))
    member.add(b"new")
    member.close()
    assert len(list(tmp_path.rglob("0*"))) == 4
    member = Member(tmp_path)
    assert len(member.words) == 5
    member.begin_file(13, Start(MEMBER, 1), Trim(Base(13, 1, Member.voters)))
    member.close()
    assert len(list(tmp_path.rglob("0*"))) == 1
    member = Member(tmp_path)
    member.close()
    assert member.saved.base.place == 13
