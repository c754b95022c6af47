"""The node's state machine has the methods that ``zyre.core.io_layer.Machine`` describes."""

import inspect

import pytest

from zyre.core import io_layer
from zyre.core.driver import Driver
from zyre.core.node import NodeMachine


def methods(protocol):
    return {name: inspect.signature(value) for name, value in vars(protocol).items() if inspect.isfunction(value)}


MACHINE = {name: value for name, value in methods(io_layer.Machine).items() if not name.startswith("_")}


@pytest.mark.parametrize("name", MACHINE)
def test_a_node_is_a_machine(name):
    offered = inspect.signature(getattr(NodeMachine, name))
    assert list(offered.parameters) == list(MACHINE[name].parameters)


def test_whatever_a_machine_is_given_comes_with_the_time():
    inputs = [name for name in MACHINE if name.startswith(("receive", "handle"))]
    assert inputs
    assert all(list(MACHINE[name].parameters)[-1] == "now" for name in inputs)


def test_a_driver_asks_the_io_layer_for_nothing_that_it_does_not_promise():
    source = inspect.getsource(Driver)
    promised = {
        "_transport": {*methods(io_layer.Transport)},
        "_clock": {*methods(io_layer.Clock)},
        "_alarm": {*methods(io_layer.Alarm)},
    }
    for part, names in promised.items():
        asked = {call.split("(")[0] for call in source.split(f"self.{part}.")[1:]}
        assert asked <= names, part
