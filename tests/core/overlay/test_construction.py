"""The components of the overlay get their collaborators when they are made."""

from graphlib import TopologicalSorter

from tests.core.rig import Rig
from zyre.core.part import Component


def collaborators(component):
    """The objects of the overlay to which an object refers, also through their methods."""
    held = (getattr(value, "__self__", value) for value in getattr(component, "__dict__", {}).values())
    return [one for one in held if type(one).__module__.startswith("zyre.core.overlay.")]


def test_the_components_form_no_circle():
    uses, waiting = {}, [Rig().machine.overlay]
    while waiting:
        if (component := waiting.pop()) not in uses:
            uses[component] = collaborators(component)
            waiting += uses[component]
    ordered = {type(one) for one in TopologicalSorter(uses).static_order()}  # raises CycleError
    assert ordered >= {kind for kind in Component.__subclasses__() if kind.__module__.startswith("zyre.core.overlay.")}
