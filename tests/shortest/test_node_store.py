"""A node's store keeps its states, documents and durable messages, without further arguments."""

import pytest

import zyre
from tests.support.nodes import expect
from tests.support.patience import PATIENCE

pytest.importorskip("pycrdt", reason="the extra documents is not installed")


@pytest.fixture
def start(tmp_path):
    return lambda: zyre.Node("home", port=0, interface="lo", store=tmp_path / "home.db")


@pytest.mark.parametrize("name", ["HOME", "../a b/ü"])
def test_states_and_documents_survive_a_restart(start, tmp_path, name):
    with start() as node:
        node.state(name).update(target=21.5, old=1)
        del node.state(name)["old"]
        node.state(name.lower() + "2")["target"] = 0
        node.document(name, initial="a")["text"] += "b"
    with start() as node:
        assert node.state(name).copy() == {"target": 21.5}
        assert str(node.document(name, initial="a")["text"]) == "ab"
    assert all(path.name.startswith("home.db") for path in tmp_path.iterdir())


@pytest.mark.parametrize("then_named", [False, True])
def test_a_file_that_is_named_later_and_the_store_both_get_everything(start, tmp_path, then_named):
    files = {kind: {"store": tmp_path / kind} for kind in ("state", "document")}
    with start() as node:
        node.state("G", **files["state"])["first"] = 1
        node.document("D", **files["document"])["text"] += "a"
    with start() as node:
        node.state("G")["second"] = 2
        node.document("D")
        node.state("G", **files["state"])["third"] = 3
        node.document("D", **files["document"])["text"] += "b"
        with pytest.raises(zyre.InvalidConfig, match="already stored"):
            node.state("G", store=tmp_path / "other")
    with start() as node:
        assert node.state("G", **files["state"] if then_named else {}).copy() == {"first": 1, "second": 2, "third": 3}
        assert str(node.document("D", **files["document"] if then_named else {})["text"]) == "ab"


@pytest.mark.parametrize("kind", ["state", "document"])
def test_data_that_cannot_be_stored_does_not_open(start, tmp_path, kind):
    (tmp_path / f"home.db.{kind}s").write_text("a file in place of the folder")
    with start() as node:
        for _ in range(2):
            with pytest.raises(zyre.StoreError):
                getattr(node, kind)("G")


def test_a_durable_message_waits_for_days(lan):
    sender, printer = lan.node("sender", store=True), lan.node("printer", store=True)
    sender.wait_for("printer")
    printer.stop()
    receipt = sender.whisper(printer.uuid, "invoice", mode="durable")
    assert receipt.wait_stored(10)
    lan.stall(sender, 3 * 86_400)
    lan.run_for(3 * 86_400 + 10)
    assert receipt.wait(1) is None


def test_a_durable_message_without_a_ttl_arrives_after_a_restart(port, tmp_path):
    def start(name):
        return zyre.Node(name, port=port, interface="lo", store=tmp_path / name)

    with start("printer") as printer:
        uuid = printer.uuid
    with start("sender") as sender:
        assert sender.whisper(uuid, "invoice", mode="durable").wait_stored(PATIENCE)
    with start("sender"), start("printer") as printer:
        assert expect(printer, zyre.Whisper).text == "invoice"
