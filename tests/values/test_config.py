import dataclasses
import math
from functools import partial

import pytest

import zyre
from tests.support.extensions import without
from zyre.config import (
    BASE_EXTENSIONS,
    DISCOVERY_PORT,
    SUPPORTED_EXTENSIONS,
    ClusterConfig,
    Limits,
    NodeConfig,
    Timing,
    chosen_extensions,
    chosen_scope,
)
from zyre.errors import InvalidConfig, InvalidEndpoint

TIMES = [field.name for field in dataclasses.fields(Timing)]
LIMITS = [field.name for field in dataclasses.fields(Limits)]


def test_default_port_and_times():
    timing = Timing()
    assert ClusterConfig().port == DISCOVERY_PORT == 5670
    assert (timing.evasive, timing.expired, timing.beacon, timing.ping) == (5.0, 10.0, 1.0, 1.0)
    assert timing.ask < timing.evasive < timing.silent < timing.expired < timing.unreachable == 30.0


@pytest.mark.parametrize("port", [0, 1, 5670, 65535])
def test_valid_ports(port):
    assert ClusterConfig(port).port == port
    assert NodeConfig(peer_port=port).peer_port == port


@pytest.mark.parametrize("port", [-1, 65536, "5670", 1.5, True, None])
def test_invalid_ports(port):
    with pytest.raises(InvalidConfig, match="0 to 65535"):
        ClusterConfig(port)


@pytest.mark.parametrize("name", TIMES)
@pytest.mark.parametrize("value", [0, -1.0, math.nan, "5", None])
def test_invalid_times_are_named(name, value):
    with pytest.raises(InvalidConfig, match=rf"Timing\.{name}"):
        Timing(**{name: value})


@pytest.mark.parametrize("times", [(5, 5, 30), (10, 5, 30), (1, 30, 30), (1, 40, 30)])
def test_timeouts_must_increase(times):
    with pytest.raises(InvalidConfig, match="evasive < silent < expired"):
        Timing(evasive=times[0], silent=times[1], expired=times[2])


@pytest.mark.parametrize("expired", [0.05, 1.0, 6.0, 30.0, 3600.0])
def test_within_keeps_the_proportions(expired):
    timing = Timing.within(expired)
    assert timing.expired == expired
    assert timing.evasive == pytest.approx(expired / 2)
    assert timing.beacon <= 1.0
    assert timing.beacon < timing.evasive


@pytest.mark.parametrize("name", LIMITS)
@pytest.mark.parametrize("value", [0, -1, "9", None])
def test_invalid_limits_are_named(name, value):
    with pytest.raises(InvalidConfig, match=rf"Limits\.{name}"):
        Limits(**{name: value})


@pytest.mark.parametrize(
    ("wrong", "complaint"),
    [
        ({"timing": {}}, "timing is a zyre.Timing, not dict"),
        ({"limits": {}}, "limits is a zyre.Limits, not dict"),
        ({"endpoint": "tcp://127.0.0.1:5", "peer_port": 5}, "either endpoint or peer_port"),
        ({"when_full": "error"}, "whisper_nowait and shout_nowait, which raise WouldBlock"),
        ({"when_full": "explode"}, "choose from: block, drop_newest, drop_oldest"),
        # Regression test: these were an AttributeError that named no argument.
        *(({"group_modes": given}, "group_modes is .* it must be a dict") for given in (["ORDERS"], "reliable", None)),
    ],
)
def test_invalid_settings_of_a_node_are_explained(wrong, complaint):
    with pytest.raises(InvalidConfig, match=complaint):
        NodeConfig(**wrong)


def test_settings_are_immutable_and_replaceable():
    assert dataclasses.replace(Limits(), peers=7).peers == 7
    assert NodeConfig() == NodeConfig()
    with pytest.raises(dataclasses.FrozenInstanceError):
        NodeConfig().endpoint = "inproc://x"


def test_endpoints_are_validated():
    assert NodeConfig(endpoint="tcp://*:*").endpoint == "tcp://*:*"
    with pytest.raises(InvalidEndpoint):
        NodeConfig(endpoint="nonsense")
    with pytest.raises(InvalidEndpoint):
        NodeConfig(advertise="nonsense")


@pytest.mark.parametrize("wildcard", ["tcp://*:5", "tcp://10.0.0.1:*"])
def test_wildcards_cannot_be_advertised(wildcard):
    with pytest.raises(InvalidEndpoint, match="wildcard"):
        NodeConfig(advertise=wildcard)


@pytest.mark.parametrize(
    ("variable", "chosen"),
    [
        (None, SUPPORTED_EXTENSIONS),
        ("all", SUPPORTED_EXTENSIONS),
        ("none", frozenset()),
        ("", frozenset()),
        (" none ", frozenset()),
        (",".join(sorted(BASE_EXTENSIONS)), BASE_EXTENSIONS),
        (" ".join(sorted(without("memory"))), without("memory")),
    ],
)
def test_environment_selects_extensions(monkeypatch, variable, chosen):
    if variable is None:
        monkeypatch.delenv("ZYRE_EXTENSIONS", raising=False)
    else:
        monkeypatch.setenv("ZYRE_EXTENSIONS", variable)
    assert chosen_extensions() == chosen


def test_argument_overrides_the_environment(monkeypatch):
    monkeypatch.setenv("ZYRE_EXTENSIONS", "all")
    assert chosen_extensions(()) == frozenset()
    assert chosen_extensions(BASE_EXTENSIONS) == BASE_EXTENSIONS


@pytest.mark.parametrize("wanted", [["empty"], ["direct"], sorted(BASE_EXTENSIONS)[1:]])
def test_a_part_of_the_base_set_is_refused_with_the_options(wanted):
    with pytest.raises(InvalidConfig, match=r"circuits, direct, durable, memory, roster.*extensions=\(\)"):
        chosen_extensions(wanted)


@pytest.mark.parametrize("wanted", ["empty", 7])
def test_extensions_are_a_collection(wanted):
    with pytest.raises(InvalidConfig, match="collection of names"):
        chosen_extensions(wanted)


def test_an_unknown_extension_is_named_with_those_that_exist():
    with pytest.raises(InvalidConfig, match=r"'warp'; choose from: bulletin, bundle"):
        chosen_extensions(["warp"])


def test_an_unknown_extension_in_the_environment_is_refused_too(monkeypatch):
    monkeypatch.setenv("ZYRE_EXTENSIONS", "warp")
    with pytest.raises(InvalidConfig, match="warp"):
        chosen_extensions()


def test_a_node_that_peers_would_refuse_is_refused_here():
    many = [f"room {number}" for number in range(20_001)]
    with pytest.raises(InvalidConfig, match=r"20001 groups; the limit is 20000, Limits\(groups="):
        zyre.Node(groups=many)
    with pytest.raises(InvalidConfig, match="300 headers"):
        zyre.Node(headers={f"sensor {number}": "on" for number in range(300)})
    with pytest.raises(InvalidConfig, match="bytes of groups and headers"):
        zyre.Node(headers={f"log {number}": "x" * 60_000 for number in range(80)})
    node = zyre.Node(groups=many[1:], headers={f"sensor {number}": "on" for number in range(248)})
    for change in (
        partial(node.join, "one more"),
        partial(node.contest, "one more"),
        partial(node.set_header, "n", ""),
    ):
        with pytest.raises(InvalidConfig, match="peers would refuse"):
            change()
    node.join(many[1])
    node.headers["sensor 1"] = "off"
    zyre.Node(groups=many, config=NodeConfig(limits=Limits(groups=30_000)))


@pytest.mark.parametrize("written", ["link", '"link"', " 'link' ", "link\r"])
def test_variables_may_have_quotes_and_blanks_around_their_value(written, monkeypatch):
    monkeypatch.setenv("ZYRE_SCOPE", written)
    assert chosen_scope(None, NodeConfig()).scope == "link"


@pytest.mark.parametrize("seconds", ["4 s", None, 0, 0.001, math.nan])
def test_a_wrong_time_for_within_is_named_as_it_was_given(seconds):
    with pytest.raises(InvalidConfig, match=r"Timing.within\(.*\) needs a number of seconds"):
        Timing.within(seconds)
