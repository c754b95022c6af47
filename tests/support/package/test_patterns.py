import pytest

from zyre.bridge.route import Crossing, Selection
from zyre.support.patterns import matches


@pytest.mark.parametrize(
    ("name", "pattern"),
    [
        ("cam-1", "cam*"),
        ("Lab [A]", "Lab [A]"),
        ("Lab A", "Lab [AB]"),
        ("what?*", "what?*"),
        ("Küche", "Ku\u0308che"),
        ("Ku\u0308che 2", "Küche*"),
    ],
)
def test_a_name_matches_itself_and_its_patterns(name, pattern):
    assert matches(name, ["other", pattern])


@pytest.mark.parametrize(("name", "pattern"), [("cam-1", "CAM*"), ("Lab B", "Lab [A]"), ("Küche", "Kuche")])
def test_other_names_do_not_match(name, pattern):
    assert not matches(name, [pattern])


def test_a_group_with_brackets_crosses_a_bridge():
    crossing = Crossing(Selection(("Lab [A]",)), Selection(("Lab [A]",)))
    assert crossing.admits("Lab [A]")
    assert not crossing.admits("Lab [B]")
