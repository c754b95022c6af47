"""``zyre doctor`` names the wall between two nodes at both ends, and the nodes meet after its remedy was pasted."""

import json
import re

import pytest

import zyre
from tests.lan.networks.remote_node import meet
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan]

#: The cause at the first computer and, if it differs, at the last one.
CAUSES = {
    "chain": ["not-routed"],
    "diamond": ["not-routed"],
    "isolated": ["isolated"],
    "line": ["out-of-range"],
    "routed": ["other-network"],
    "nat": ["behind-nat"],
    "docker": ["behind-nat"],
    "double-nat": ["behind-nat"],
    "nat-alone": ["hidden-node", "behind-nat"],
    "nat-twice": ["same-private-address"],
    "lan-and-vpn": ["vpn-between"],
}


def diagnose(node, code, *arguments, **variables):
    """Run the doctor beside a node, and return the finding ``code``. There must be no other problem.

    The doctor finds less if a process stands still, so there are two attempts.
    """
    for _ in range(2):
        lines = node.computer.zyre("doctor", "--json", *arguments, **variables).splitlines()
        found = {one["code"]: one for one in map(json.loads, lines) if one["type"] == "finding"}
        if code in found and all(one["severity"] == "note" for other, one in found.items() if other != code):
            return found[code]
    pytest.fail(f"not just {code} at {node.name} with {arguments}: {list(found.values())}")


def paste(remedy, here, nodes):
    """Paste a remedy into a shell on the computers that its comment names, and restart their nodes from there."""
    words = re.findall(r"\w+", remedy.partition("#")[2])
    for node in nodes:
        if node.name in words or "both" in words or ("here" in words and node is here):
            node.stop()
            variables = node.computer.start("sh").communicate(f"{remedy}\nenv -0", PATIENCE)[0]
            node.computer.environment = dict(one.split("=", 1) for one in variables.split("\0") if one)
            yield node.computer.node()
        else:
            yield node


def start(network, **variables):
    for computer in network.lab.hosts.values():
        computer.environment.update(variables)
    nodes = network.start_nodes()
    for node in nodes:
        node.ask("node.name")
    return nodes


@pytest.mark.full
def test_a_program_learns_of_a_neighbour_that_does_not_route(network):
    a, b, c = start(network.build("chain"), ZYRE_RELAY="off")
    meet(a, b)
    meet(b, c)
    (remedy,) = a.wait("[one.remedy for one in node.diagnose(0.5) if one.code == 'not-routed']")
    meet(*paste(remedy, a, (a, b, c)))


@pytest.mark.full
@pytest.mark.parametrize("layout", CAUSES)
def test_the_cause_and_its_remedy(network, layout):
    first, *_, last = nodes = start(network.build(layout), ZYRE_RELAY="off")
    diagnose(first, CAUSES[layout][0], ZYRE_RELAY="auto")
    diagnose(first, CAUSES[layout][0], last.name)
    diagnose(last, CAUSES[layout][-1], first.name, ZYRE_RELAY="auto")
    finding = diagnose(last, CAUSES[layout][-1])
    assert finding["severity"] == "error"
    assert last.name not in first.sees
    first, *_, last = paste(finding["remedy"], last, nodes)
    meet(first, last)


@pytest.mark.full
@pytest.mark.parametrize(
    ("layout", "outside", "inside"),
    [("nat-alone", "alone", "inside-nat"), ("wireguard", "alone-in-vpn", "alone-in-vpn")],
)
def test_nodes_that_were_told_no_address(network, layout, outside, inside):
    network.build(layout)
    for name in "AC":
        network[name].environment.update(ZYRE_RELAY="off", ZYRE_JOIN="")
    first, last = network["A"].node(), network["C"].node()
    diagnose(last, inside)
    assert "No problems found" not in first.computer.zyre("doctor")
    meet(*paste(diagnose(first, outside)["remedy"], first, (first, last)))


@pytest.mark.full
@pytest.mark.parametrize("unwilling", "ABC")
def test_one_node_without_relaying_is_named(network, unwilling):
    network.build("chain", "members")[unwilling].environment["ZYRE_RELAY"] = "off"
    a, *_ = nodes = start(network)
    finding = diagnose(a, "not-routed", ZYRE_RELAY="auto")
    assert f"Relaying is off on {unwilling}," in finding["sentence"]
    meet(*paste(finding["remedy"], a, nodes))


@pytest.mark.full
def test_a_node_with_a_selected_interface(network):
    network.build("chain")["C"].environment["ZYRE_INTERFACE"] = "eth0"
    a, *_ = nodes = start(network)
    finding = diagnose(a, "not-routed")
    assert "are refused on C" in finding["sentence"]
    meet(*paste(finding["remedy"], a, nodes))


@pytest.mark.full
def test_the_computer_in_between_sees_the_wall(network):
    _, b, _ = nodes = start(network.build("isolated"), ZYRE_RELAY="off")
    meet(*paste(diagnose(b, "peers-apart")["remedy"], b, nodes))


@pytest.mark.full
def test_a_firewall_is_not_taken_for_a_wall(network):
    rules = "type filter hook input priority 0; iifname lo accept; ct state established accept; tcp flags syn drop;"
    network.build("lan")["C"].run("nft", f"table inet filter {{ chain input {{ {rules} }}; }}")
    a, _, c = nodes = start(network, ZYRE_RELAY="off")
    diagnose(a, "peer-unreachable")
    remedy = diagnose(a, "incoming-blocked", "C")["remedy"]
    printed = c.computer.start("sh").communicate(remedy, PATIENCE)[0]
    c.computer.run("sh", "-e", text="\n".join(re.findall(r"nft \w+ rule.*", printed)))
    meet(*nodes)
    diagnose(a, "paths-open", "C")


@pytest.mark.full
@pytest.mark.parametrize(
    "layout", ["lan", "routed", "babel-line", "babel-ends", "wireguard", "tailnet", "nat", "nat-alone", "nat-twice"]
)
def test_no_alarm_where_all_nodes_meet(network, layout):
    first, *_, last = nodes = start(network.build(layout))
    meet(*nodes)
    for node, arguments in ((first, []), (last, []), (last, [first.name])):
        output = node.computer.zyre("doctor", *arguments)
        assert "No problems found" in output, output


@pytest.mark.full
def test_relayed_peers_are_named_with_their_relay(network):
    a, *_ = nodes = start(network.build("line"))
    meet(*nodes)
    assert diagnose(a, "relayed")["sentence"] == "Messages to C and D are relayed by B."
    assert diagnose(a, "relayed", "D")["sentence"] == "Messages to D are relayed by B."


@pytest.mark.full
def test_an_open_cluster_stops_at_a_vpn(network):
    a, *_ = nodes = start(network.build("lan-and-vpn"))
    finding = diagnose(a, "vpn-between")
    assert "B will not relay into a VPN" in finding["sentence"]
    meet(*paste(finding["remedy"], a, nodes))


@pytest.mark.full
@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ("access=zyre.Access(certificates='*', deny=['10.9.9.9'])", "Address rules forbid relays on B"),
        ("access='*', scope='link'", "A scope forbids relays on B"),
        (
            "access='*', config=zyre.NodeConfig(limits=zyre.Limits(relayed_pairs=1))",
            "limit of relayed pairs is reached on B",
        ),
    ],
)
def test_a_relay_says_why_it_refuses(network, arguments, words):
    network.build("chain")
    a, c = (network[name].node("certificate=zyre.new_certificate(), access='*'") for name in "AC")
    b = network["B"].node(f"certificate=zyre.new_certificate(), {arguments}")
    certificate = str(a.computer.home / "doctor.cert")
    zyre.save_certificate(zyre.new_certificate(), certificate)
    meet(a, b)
    meet(b, c)
    if "limit" in words:
        meet(a, c)
    output = a.computer.zyre("doctor", "--certificate", certificate, "--access", "*")
    assert words in " ".join(output.split())
    assert "No problems found" not in output
    assert "major version" not in output


@pytest.mark.full
def test_a_survey_from_behind_a_wall_gets_no_joined_hosts_and_nothing_of_a_node_on_loopback(network):
    network.build("chain")["C"].environment["ZYRE_JOIN"] = "10.2.0.77"
    a, b, c = start(network, ZYRE_RELAY="off")
    for neighbour in (a, c, network["B"].node("interface='lo'", name="diary")):
        meet(b, neighbour)
    a.ask("from zyre.doctor.survey import survey")
    a.ask("from zyre.doctor.service import diagnosis_of")
    views = a.wait("len(views := survey(diagnosis_of(node)).views) == 4 and repr(views)")
    assert "name='C'" in views
    assert "diary" not in views
    assert "10.2.0.77" not in views
