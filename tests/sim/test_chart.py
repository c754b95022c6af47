"""The text chart: its entries, the choice of lanes, and its width."""

from zyre.sim import World
from zyre.sim.reports.chart import Arrow, Chart, Mark, Note


def test_housekeeping_is_hidden_by_default():
    charts = Chart(), Chart(housekeeping=True)
    for chart in charts:
        world = World(1, chart=chart)
        alice, bob = world.node("alice"), world.node("bob")
        world.run_for(5)
        alice.whisper(bob.uuid, "hello")
        world.run_for(60)
    usual, whole = (chart.text(last=1000) for chart in charts)
    assert "HELLO 1" in usual
    assert "WHISPER" in usual
    assert "PING" not in usual
    assert "TALL" not in usual
    assert "PING" in whole
    assert "TALL" in whole


def test_lanes_are_in_the_order_of_the_nodes():
    world = World(1, chart=True)
    for name in ("zoe", "bob", "alice", "quiet"):
        world.node(name, start=name != "quiet")
    world.run_for(5)
    assert world.chart.text().splitlines()[0].split() == ["time", "zoe", "bob", "alice"]


def crowd(nodes):
    chart = Chart()
    chart.names.update({f"n{number}": None for number in range(nodes)})
    for number in range(nodes):
        chart.add(Arrow(number, f"n{number}", f"n{(number + 1) % nodes}", "SHOUT 2"))
        chart.add(Mark(number, f"n{number}", "Enter n1"))
    chart.add(Note(nodes, "Kill(node='n1')"))
    return chart


def test_a_large_chart_shows_the_most_recently_active_nodes():
    header, others, *rows = crowd(40).text(last=30).splitlines()
    assert header.split() == ["time", "n0", *(f"n{number}" for number in range(33, 40))]
    assert "32 more nodes are left out" in others
    assert max(map(len, rows)) < 160


def test_the_caller_can_choose_the_lanes():
    text = crowd(40).text([f"n{number}" for number in range(5, 25)])
    assert text.splitlines()[0].split() == ["time", *(f"n{number}" for number in range(5, 25))]
    assert "more nodes" not in text


def test_dropped_entries_are_counted():
    chart = Chart(3)
    for number in range(10):
        chart.add(Note(number, "x"))
    assert "7 earlier entries are left out" in chart.text()
