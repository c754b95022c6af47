"""A program that waits for a slow receiver does not count as hung, unless programs wait for each other in a circle."""

import pytest

import zyre
from tests.topics.test_lossless import SMALL, Subscriber, publish, settle

#: The values of a run need about six times the space of a queue with its buffer.
COUNT, SIZE = 500, 10_000
#: A queue of events takes this many values.
FEW_EVENTS = zyre.NodeConfig(limits=zyre.Limits(mailbox_messages=40, kept_bytes=100_000))


def relay(lan, name, source, target, **options):
    node = lan.node(name, config=SMALL)
    node.subscribe(source, lambda received: node.publish(target, received, **options))
    return node


def finish(lan, last_stage):
    """Let the last stage be slow for long enough that all queues fill, and then let it read the rest at once."""
    lan.run_for(30)
    last_stage.seconds = 0
    lan.run_for(5)


@pytest.mark.parametrize("mode", ["lossless", "reliable"])
@pytest.mark.parametrize("stages", [1, 2])
def test_a_pipeline_runs_at_the_rate_of_its_last_stage(lan, stages, mode):
    camera, archive = lan.node("camera", config=SMALL), Subscriber(lan, "archive", str(stages), seconds=1)
    for stage in range(stages):
        relay(lan, f"filter{stage}", str(stage), str(stage + 1), mode=mode)
    settle(lan)
    publish(lan, camera, COUNT, SIZE, topic="0")
    finish(lan, archive)
    assert archive.got == list(range(COUNT))


def test_a_stage_may_read_events(lan):
    camera, archive = lan.node("camera", config=SMALL), Subscriber(lan, "archive", "out", seconds=1)
    stage = lan.node("filter", groups=["t"], config=FEW_EVENTS)
    settle(lan)
    lan.spawn(lambda: [stage.shout("out", *one.content) for one in stage if isinstance(one, zyre.Shout)], on=stage)
    publish(lan, camera, COUNT, SIZE)
    finish(lan, archive)
    assert archive.got == list(range(COUNT))


def test_the_last_stage_may_be_in_the_program_of_the_first(lan):
    client = lan.node("client", config=SMALL)
    results = Subscriber(lan, "", "results", seconds=1, node=client)
    relay(lan, "worker", "t", "results")
    settle(lan)
    publish(lan, client, COUNT, SIZE)
    finish(lan, results)
    assert results.got == list(range(COUNT))


def test_the_end_of_a_stage_waits_for_a_slow_last_stage(lan):
    camera, archive = lan.node("camera", config=SMALL), Subscriber(lan, "archive", "out", seconds=4)
    stage = relay(lan, "filter", "t", "out")
    settle(lan)
    scanner = publish(lan, camera, 100, SIZE)
    lan.run_until(lambda: scanner.finished, 1000)
    lan.run_for(1)
    stage.stop()
    lan.run_for(1000)
    assert archive.got == list(range(100))


def test_a_hung_last_stage_costs_the_other_subscribers_nothing(lan):
    camera, archive = lan.node("camera", config=SMALL), Subscriber(lan, "archive", "out")
    hung = Subscriber(lan, "hung", "out", reads=False)
    relay(lan, "filter", "t", "out")
    settle(lan)
    publish(lan, camera, COUNT, SIZE)
    assert lan.run_until(lambda: len(archive.got) >= COUNT) < 7
    assert (archive.got, hung.subscription.dropped > 0) == (list(range(COUNT)), True)


def test_a_hung_subscription_is_not_excused_by_the_later_waits_of_another_thread(lan):
    camera, hung = lan.node("camera", config=SMALL), Subscriber(lan, "busy", reads=False)
    archive = Subscriber(lan, "archive", "scans", seconds=0.1)
    settle(lan)
    publish(lan, hung.node, 2000, SIZE, topic="scans")
    scanner = publish(lan, camera, COUNT, SIZE)
    assert lan.run_until(lambda: scanner.finished) < 15
    assert 0 < len(archive.got) < 200


@pytest.mark.parametrize("size", [2, 3])
@pytest.mark.parametrize("reads_events", [False, True])
def test_programs_that_send_in_a_circle_before_they_read_do_not_deadlock(lan, size, reads_events):
    if reads_events:
        nodes = [lan.node(f"node{index}", groups=[str(index)], config=FEW_EVENTS) for index in range(size)]
    else:
        subscribers = [Subscriber(lan, f"node{index}", str(index), reads=False) for index in range(size)]
        nodes = [subscriber.node for subscriber in subscribers]
    settle(lan)
    tasks = [publish(lan, node, COUNT, SIZE, topic=str((index + 1) % size)) for index, node in enumerate(nodes)]
    assert lan.run_until(lambda: all(task.finished for task in tasks)) < 20
