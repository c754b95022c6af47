"""Commands with their default settings find far peers, and name their relays."""

import json
import re
import sys

import pytest

from tests.lan.networks.remote_node import meet, wait_until
from tests.support.patience import PATIENCE
from tests.web.browser import CHROMIUM

pytestmark = [pytest.mark.full, pytest.mark.lan]

#: Prints the text of the map, once it has a relayed link.
READ_MAP = """
import json, subprocess
from tests.web.browser import Browser

with Browser() as browser, subprocess.Popen("zyre web map --name map --json".split(), stdout=subprocess.PIPE) as site:
    try:
        page = browser.open(next(json.loads(line)["url"] for line in site.stdout if b'"serving"' in line))
        page.until("!!document.querySelector('path.relayed')")
        print(page.run("document.body.innerText"))
    finally:
        site.terminate()
"""


def test_tables_and_json_name_the_relay(network):
    _, b, c = nodes = network.build("chain").start_nodes()
    meet(*nodes)
    run = network["A"].zyre
    wait_until(lambda: re.search(r"(?m)^C .* relayed by B", run("peers", COLUMNS="80")), "the relay in zyre peers")
    wait_until(lambda: re.search(r"(?m)^C .* relayed .* B$", run("top", "--once")), "the relay in zyre top")
    for command in (("peers",), ("top", "--once")):
        peer = json.loads(wait_until(lambda words=command: run(*words, "--json", "--filter", "10.2.0.3"), "C"))
        assert (peer["link"], peer["relay"], peer["relay_name"]) == ("relayed", b.ask("node.uuid"), "B")
    run("shout", "ALL", "to near and far")
    c.wait("any(isinstance(event, zyre.Shout) for event in events)")


def test_the_files_of_dir_follow_a_change_of_the_path(network, tmp_path):
    network.build("isolated")
    _, c = network["B"].node(), network["C"].node()
    network["A"].start("zyre", "dir", str(tmp_path))
    file = tmp_path / f"{c.ask('node.uuid')}.json"
    wait_until(lambda: file.exists() and json.loads(file.read_text())["relay_name"] == "B", "the relay in the file")
    network.reunite()
    wait_until(lambda: json.loads(file.read_text())["relay"] is None, "the direct path in the file")


@pytest.mark.skipif(CHROMIUM is None, reason="Chromium is not installed")
@pytest.mark.parametrize(("place", "words"), [("A", "map to C: relayed by B"), ("B", "[AC] to [AC]: relayed by map")])
def test_the_map_names_the_relay(network, place, words):
    network.build("chain")
    for name in "ABC".replace(place, ""):
        network[name].node()
    text, _ = network[place].start(sys.executable, "-c", READ_MAP).communicate(timeout=4 * PATIENCE)
    assert re.search(words, re.sub("[\u2068\u2069]", "", text))
