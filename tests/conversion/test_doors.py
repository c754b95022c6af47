"""Generated types and values go through every door. Each arrives unchanged, or the sender is told."""

from collections.abc import Iterator

import pytest

import zyre
from tests.conversion.generated import Generator, outline
from zyre.conversion import check_annotation, from_frames, to_frames

VALUES_PER_TYPE = 2


def typed(function, name, **annotations):
    function.__name__, function.__annotations__ = name, annotations
    return function


class Doors:
    """Each method sends a value of the type ``kind`` from one node to another, and returns what has arrived there."""

    def __init__(self, lan):
        self._lan, self._sender, self._receiver = lan, lan.node("sender"), lan.node("receiver")
        lan.run_for(1)

    def topic(self, name, kind, value):
        with self._receiver.subscribe(name, kind) as subscription:
            self._lan.run_for(1)
            self._sender.publish(name, value)
            return next(iter(subscription)).value

    def call(self, name, kind, value):
        echo = typed(lambda value: value, name, **{"value": kind, "return": kind})
        self._receiver.function(echo)
        return self._sender.remote(echo)(value)

    def generator(self, name, kind, value):
        def items():
            yield value

        self._receiver.function(typed(items, name, **{"return": Iterator[kind]}), replace=True)
        (item,) = self._sender.remote(items)()
        return item

    def state(self, name, kind, value):
        with self._sender.state(name, kind) as ours, self._receiver.state(name, kind) as theirs:
            ours["key"] = value
            self._lan.run_for(2)
            return theirs["key"]

    def log(self, name, kind, value):
        with self._sender.eventlog(name, kind) as ours, self._receiver.eventlog(name, kind) as theirs:
            ours.append(value)
            self._lan.run_for(2)
            return next(iter(theirs.read())).value

    def job(self, name, kind, value):
        echo = typed(lambda value: value, name, **{"value": kind, "return": kind})
        self._receiver.function(echo)
        return self._sender.jobs(echo).put(value).result()


DOORS = [name for name in vars(Doors) if not name.startswith("_")]


def cases(seeds):
    """Yield a name, a type and a value. Those that zyre refuses are left out, if it may refuse them."""
    for seed in seeds:
        generator = Generator(seed)
        kind, draw = generator.kind()
        for number in range(VALUES_PER_TYPE):
            value = draw()
            try:
                check_annotation(kind)
                to_frames(value)
            except zyre.InvalidType, zyre.InvalidPayload:
                if not generator.may_be_refused:
                    raise
            else:
                yield f"seed{seed}_{number}", kind, value


@pytest.mark.parametrize("seeds", [range(500), pytest.param(range(500, 20_000), marks=pytest.mark.full)], ids=str)
def test_a_value_is_read_as_it_was_written(seeds):
    for name, kind, value in cases(seeds):
        assert outline(from_frames(to_frames(value), kind)) == outline(value), name


@pytest.mark.parametrize("door", DOORS)
@pytest.mark.parametrize("seeds", [range(25), pytest.param(range(25, 300), marks=pytest.mark.full)], ids=str)
def test_a_value_passes_each_door_unchanged(lan, door, seeds):
    send = getattr(Doors(lan), door)
    for name, kind, value in cases(seeds):
        assert outline(send(name, kind, value)) == outline(value), name
