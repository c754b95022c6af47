"""Two nodes agree soon after their connection has broken, whatever was lost with it."""

from importlib.util import find_spec

import pytest

from zyre.config import chosen_extensions

#: Seconds of virtual time.
SOON = 0.1


def wait(lan, is_reached):
    """Run until a condition is true, and return how many seconds of virtual time that took."""
    begun = lan.world.now()
    while not is_reached():
        assert lan.world.now() < begun + 20, "they do not agree at all"
        lan.run_for(0.005)
    return lan.world.now() - begun


@pytest.fixture
def pair(lan):
    """Two nodes that use connections of ZeroMQ, so that messages on their way are lost with a connection."""
    extensions = [extension for extension in chosen_extensions() if extension != "direct"]
    return [lan.node(name, groups=["SHOW"], extensions=extensions) for name in ("one", "other")]


def test_all_services_agree_soon_after_a_connection_breaks(lan, pair):
    states = [node.state("SHOW") for node in pair]
    logs = [node.eventlog("SHOW") for node in pair]
    issuer, worker = (node.jobs("SHOW") for node in pair)
    documents = [node.document("notes") for node in pair] if find_spec("pycrdt") else []
    lan.spawn(worker.work, lambda job: job.text)
    lan.run_for(5)
    for number in range(10):
        ticket = issuer.put("last")
        for name, state, log in zip("ab", states, logs, strict=True):
            state[name] = number
            log.append(f"{name} {number}")
        for document in documents:
            document["text"] += f"{number} "
        lan.world.reset(*lan.world.nodes[:2])

        def agree(number=number, ticket=ticket):
            records = [log._replica.history.records for log in logs]
            texts = {str(document["text"]) for document in documents}
            is_equal = dict(states[0]) == dict(states[1]) and len(texts) < 2
            return is_equal and records == [2 * number + 2] * 2 and ticket.finished

        assert wait(lan, agree) < SOON
        lan.run_for(0.3 * number)
