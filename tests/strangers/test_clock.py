"""A stranger is no source of time. It takes part in timelines and barriers only if they are open."""

import pytest

import zyre


def advance(node, seconds):
    """Set a node's clock forward, as if its computer had another time."""
    machine = node.clock._machine
    segments = [(until, at, value + seconds, speed) for until, at, value, speed in machine.reading.segments]
    machine.reading = machine.reading._replace(segments=segments)


def wait_at(group, **options):
    """Return the start of a barrier, or the text of its error."""
    try:
        return group.barrier("go", 2, timeout=6, **options)
    except zyre.BarrierBroken as error:
        return str(error)


def test_a_stranger_is_no_source_of_time_but_plays_an_open_timeline_in_step(lan):
    eve = lan.node("eve", paired=False, open=True)
    hers = eve.timeline("film")
    lan.run_for(5)  # her timescale is older, so it would win
    ada = lan.node("ada")
    mine = ada.timeline("film", open=True)
    advance(ada, 7)
    mine.play(0)
    lan.run_for(10)
    assert (ada.clock.reference, ada.clock.peers, eve.clock.peers) == (ada.uuid, (), ())
    assert ada.clock.now() - eve.clock.now() == pytest.approx(7, abs=0.1)
    assert hers.playing
    assert hers.position == pytest.approx(mine.position, abs=0.05)


def test_a_stranger_gets_a_message_at_its_moment(lan):
    ada, eve = lan.node("ada"), lan.node("eve", paired=False, groups=["WALL"])
    ada.clock.wait(), eve.clock.wait()
    advance(eve, 7)
    moment = ada.clock.now() + 3
    ada.shout("WALL", "play", at=moment)
    assert next(eve.stream().of(zyre.Shout)).text == "play"
    assert ada.clock.now() == pytest.approx(moment, abs=0.05)


@pytest.mark.parametrize(("has_partner", "expected"), [(False, 1), (True, 0)])
def test_a_clock_among_strangers_names_them_once(lan, caplog, has_partner, expected):
    lan.node("eve", paired=False)
    ada = lan.node("ada")
    if has_partner:
        lan.node("desk")
    lan.run_for(1)
    ada.clock.wait(), ada.clock.wait()
    assert sum("'eve' is here but not paired" in message for message in caplog.messages) == expected


def test_a_stranger_does_not_count_at_a_closed_barrier(lan):
    ada, eve = lan.node("ada"), lan.node("eve", paired=False, open=True)
    mine, hers = ada.group("STAGE"), eve.group("STAGE")
    mine.barrier("another", 1, open=True)
    lan.spawn(lambda: wait_at(hers))
    assert "'eve' is here but not paired" in wait_at(mine)
    lan.run_for(3)


@pytest.mark.parametrize("way", ["barrier", "group", "friend"])
def test_all_start_together_at_an_open_barrier_whatever_their_clocks_show(lan, way):
    ada = lan.node("ada")
    eve = lan.node("eve", paired_for=["STAGE"]) if way == "friend" else lan.node("eve", paired=False, open=True)
    mine, hers = ada.group("STAGE", open=way == "group"), eve.group("STAGE")
    ada.clock.wait(), eve.clock.wait()
    advance(eve, 3600)
    starts = []
    for _ in range(2):
        lan.spawn(lambda: starts.append(wait_at(hers)))
        lan.run_for(1)
        arrived = ada.clock.now()
        start = wait_at(mine, open=way == "barrier")
        lan.run_for(1)
        assert start == pytest.approx(arrived + 0.5, abs=0.05)
        assert starts.pop() - eve.clock.now() == pytest.approx(start - ada.clock.now(), abs=0.05)
