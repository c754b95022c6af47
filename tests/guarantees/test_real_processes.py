"""Each "never", "always" and "exactly once" of the manual holds for processes that are paused, killed and cut off."""

import time
from collections import Counter
from functools import partial
from itertools import pairwise, permutations

import pytest

from tests.guarantees.troubles import EXPIRED, NAMES, Troubles
from tests.lan.conftest import laboratory, made  # noqa: F401, fixtures
from tests.support.nodes import until

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.full]


@pytest.fixture
def members(made, tmp_path):  # noqa: F811
    return partial(Troubles, made, tmp_path)


def test_leaders_and_locks(members):
    with members("leaders") as three:
        for trouble in (three.pause, three.cut_off, three.restart) * 3:
            trouble(three.await_more("leads").name)
            three.await_more("token")
        three.await_more("leads")
    for (group, term), notes in three.notes_by("term", "group", "term").items():
        assert len({note.leader for note in notes}) == 1, (group, term)
    for notes in three.notes_by("term", "run", "group").values():
        assert [note.term for note in notes] == sorted(note.term for note in notes)
    assert {len(notes) for notes in three.notes_by("token", "token").values()} == {1}
    # A leader that has lost its lease needs a new election, which takes longer than any step of another leader.
    answers = sorted(three.notes("leads"), key=lambda note: note.asked)
    changes = [(one, other) for one, other in pairwise(answers) if one.run != other.run]
    assert len(changes) >= 3
    assert all(later.asked - earlier.asked > 0.5 for (_, earlier), (_, later) in pairwise(changes))


def test_the_clock_never_goes_back(members):
    with members("clocks") as three:
        three.of_each_kind("time")
        # A restarted clock takes up to two seconds to settle, and the notes until then come from other members.
        started = {note.run for note in three.notes("started")}
        until(lambda: {note.run for note in three.notes("time")} == started, "a time from each process")
    runs = three.notes_by("time", "run", "timescale")
    assert len(runs) >= 5
    for notes in runs.values():
        assert all(one.now <= other.now for one, other in pairwise(notes))


def test_edits_after_a_restart_replace_no_earlier_ones(members):
    pytest.importorskip("pycrdt")
    with members("documents") as three:
        three.of_each_kind("text")
        three.restore_backup("a")
        runs = three.end_activity()
        seen = {word for note in three.notes("text") for word in note.words if not word.startswith(note.run)}
        seen |= {f"{run}.{number}" for run, steps in runs.items() for number in range(steps)}

        def texts():
            return [three.notes_by("text", "run")[run,][-1].words for run in runs]

        three.await_more("text")
        until(lambda: all(seen <= set(words) for words in texts()))
        assert all(len(words) == len(set(words)) for words in texts())


def test_records_keep_their_numbers_and_their_agreed_places(members):
    with members("logs") as three:
        three.of_each_kind("agreed")
        three.restore_backup("a")
        three.await_more("agreed")
        runs, agreed = three.end_activity(), {note.text for note in three.notes("agreed")}

        def readings():
            found = three.notes_by("record", "run", "group").items()
            return {run: [note.text for note in notes] for (run, group), notes in found if group == "AGREED"}

        until(lambda: all(agreed <= set(readings().get(run, ())) for run in runs))
    longest = max(readings().values(), key=len)
    assert len(longest) == len(set(longest))
    assert all(texts == longest[: len(texts)] for texts in readings().values())
    numbered = {(note.group, *note.id, note.text) for note in three.notes("record")}
    assert len({record[:-1] for record in numbered}) == len(numbered)


def test_no_job_gets_the_id_of_another(members):
    with members("jobs") as three:
        three.of_each_kind("job")
        three.restore_backup("a")
        restored = three.notes("started")[-1].run
        until(lambda: len(three.notes_by("job", "run")[restored,]) > 30)
    assert {len(notes) for notes in three.notes_by("job", "name", "id").values()} == {1}


def test_reliable_messages_and_the_last_frame_arrive_and_no_request_runs_twice(members):
    with members("messages") as three:
        three.await_more("shout")
        for name in NAMES:
            three.pause(name)
            three.cut_off(name)
        three.cut_off("a", EXPIRED)
        time.sleep(10)
        runs = three.end_activity()

        def numbers(reader, sender, mode):
            return [note.number for note in three.notes_by("shout", "run", "sender", "mode")[reader, sender, mode]]

        for reader, sender in permutations(runs, 2):
            last = runs[sender] - 1
            until(partial(lambda *of, last: last in numbers(*of), reader, sender, "best_effort", last=last))
            until(partial(lambda *of, last: last in numbers(*of), reader, sender, "reliable", last=last // 5))
            assert numbers(reader, sender, "reliable") == list(range(last // 5 + 1))
        for name in NAMES:
            three.restart(name)
            three.await_more("request")
    assert set(Counter(note.text for note in three.notes("request")).values()) == {1}
