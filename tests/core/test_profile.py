import pytest

from tests.core.rig import OWN
from tests.support.extensions import without
from zyre.config import SUPPORTED_EXTENSIONS, Limits, NodeConfig
from zyre.core.profile import NodeProfile
from zyre.errors import InvalidConfig, InvalidName


def test_missing_arguments_have_defaults():
    profile = NodeProfile.make(OWN)
    assert profile.name == OWN.short
    assert (profile.headers, profile.groups, profile.cluster.port) == ({}, (), 5670)
    assert profile.config == NodeConfig()
    made = NodeProfile.make(OWN, None, headers={"a": "1"}, config=NodeConfig())
    assert (made.name, made.headers, made.cluster.port) == (OWN[:6], {"a": "1"}, 5670)


def test_duplicate_groups_are_removed_in_order():
    assert NodeProfile.make(OWN, groups=["b", "a", "b"]).groups == ("b", "a")


def test_extensions_can_be_left_out():
    assert NodeProfile.make(OWN, extensions=()).extensions == frozenset()
    assert NodeProfile.make(OWN, extensions=SUPPORTED_EXTENSIONS, durable=True).extensions == SUPPORTED_EXTENSIONS


def test_only_a_node_with_a_store_supports_durable_messages():
    assert NodeProfile.make(OWN).extensions == without("durable")
    assert NodeProfile.make(OWN, durable=True, extensions=()).extensions == frozenset()


def test_a_private_node_lists_this_among_its_extensions():
    assert NodeProfile.make(OWN, private=True).extensions == without("durable") | {"private"}
    assert NodeProfile.make(OWN, private=True, extensions=()).extensions == frozenset()
    with pytest.raises(InvalidConfig, match="private"):  # the argument decides, not a list of extensions
        NodeProfile.make(OWN, extensions=["private"])


def test_invalid_arguments_are_refused():
    with pytest.raises(InvalidConfig, match=r"write groups=\['CHAT'\]"):
        NodeProfile.make(OWN, groups="CHAT")
    with pytest.raises(InvalidConfig, match="NodeConfig"):
        NodeProfile.make(OWN, config={"timing": 1})
    with pytest.raises(InvalidName, match="255"):
        NodeProfile.make(OWN, "n" * 256)


@pytest.mark.parametrize("peers", [20, 21])
def test_a_node_that_cannot_outgrow_its_mesh_has_no_roster(peers):
    profile = NodeProfile.make(OWN, config=NodeConfig(limits=Limits(mesh=20, peers=peers)))
    assert ("roster" in profile.extensions) == (peers > 20)
