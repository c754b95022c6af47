import os
import re
import subprocess
import sys

import pytest

import zyre
from tests.engine.helpers import full_disk
from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE
from zyre.engine.storage import identity_file
from zyre.engine.storage.identity import choose_identity
from zyre.engine.storage.identity_file import KeptIdentity
from zyre.errors import AddressInUse, IdentityInUse, InvalidConfig, InvalidPeer, StoreError
from zyre.identity import PeerId

UUID = PeerId("AB" * 16)


@pytest.fixture
def path(tmp_path):
    return tmp_path / "identity.zpl"


def test_the_file_keeps_the_identity_over_restarts(path, tmp_path):
    first = KeptIdentity(path)
    first.release()
    second = KeptIdentity(path)
    assert second.uuid == first.uuid
    assert second.incarnation > first.incarnation
    assert str(first.uuid) in path.read_text()
    second.release()


def test_only_one_node_can_use_an_identity(path, tmp_path):
    kept = KeptIdentity(path)
    with pytest.raises(IdentityInUse, match="stop that node first") as caught:
        KeptIdentity(path)
    assert caught.value.path == str(path)
    kept.release()
    kept.release()
    KeptIdentity(path).release()


def test_files_stay_in_their_folder_when_the_program_changes_its_own(tmp_path, monkeypatch):
    """Regression test: services often change to the folder ``/``. A node that was started after that had an empty
    store."""
    (tmp_path / "elsewhere").mkdir()
    monkeypatch.chdir(tmp_path)
    node = zyre.Node("service", store="service.db", interface="lo")
    os.chdir("elsewhere")
    with node:
        assert sorted(os.listdir(tmp_path))[:2] == ["elsewhere", "service.db"]
    assert os.listdir() == []


def test_a_node_keeps_its_identity_on_a_full_disk(path, tmp_path, monkeypatch, caplog):
    """Regression test: a node with stored messages could not start, and so could not deliver the messages that filled
    the disk."""

    first = KeptIdentity(path)
    first.release()
    monkeypatch.setattr(identity_file, "save_zpl", full_disk)
    second = KeptIdentity(path)
    second.release()
    assert second.uuid == first.uuid
    assert second.incarnation > first.incarnation
    assert "No space left" in caplog.text
    with pytest.raises(StoreError, match="No space left"):
        KeptIdentity(tmp_path / "new.zpl")


def test_a_crashed_process_releases_the_identity(path, tmp_path):
    program = (
        "import os; from zyre.engine.storage.identity_file import KeptIdentity; "
        f"kept = KeptIdentity({str(path)!r}); os._exit(9)"
    )
    assert subprocess.run([sys.executable, "-c", program], timeout=PATIENCE).returncode == 9
    KeptIdentity(path).release()


def test_incarnations_grow_even_if_the_clock_goes_back(path, tmp_path):
    future = 2**63
    path.write_text(f'identity\n    uuid = "{UUID}"\n    incarnation = "{future}"\n')
    kept = KeptIdentity(path)
    assert kept.incarnation > future
    kept.release()


def test_a_hand_written_file_works(path, tmp_path):
    path.write_text(f"identity\n    uuid = {UUID.lower()}\n")
    kept = KeptIdentity(path)
    assert kept.uuid == UUID
    kept.release()


@pytest.mark.parametrize(
    "text", ["", "identity\n    uuid = bob\n", f"identity\n    uuid = {UUID}\n    incarnation = x\n"]
)
def test_invalid_files_are_refused_and_not_changed(path, tmp_path, text):
    path.write_text(text)
    for _ in range(2):
        with pytest.raises(InvalidConfig, match=r"32 hexadecimal digits|it is empty"):
            KeptIdentity(path)
    assert path.read_text() == text


def test_an_edited_identity_is_used_and_the_former_one_is_named_once(path, caplog):
    first = KeptIdentity(path)
    first.release()
    path.write_text(path.read_text().replace(first.uuid, UUID))
    for _ in range(2):
        edited = KeptIdentity(path)
        edited.release()
        assert edited.uuid == UUID
    assert caplog.text.count(f"its spare had {first.uuid}") == 1


@pytest.mark.parametrize("length", [3, 12, 30])
def test_the_spare_replaces_a_truncated_file(path, length, caplog):
    first = KeptIdentity(path)
    first.release()
    os.truncate(path, length)
    second = KeptIdentity(path)
    second.release()
    assert second.uuid == first.uuid
    assert f"{path} is damaged" in caplog.text
    assert os.path.getsize(f"{path}.damaged") == length


def test_an_identity_may_be_given():
    assert choose_identity(str(UUID).lower(), None).identity == UUID
    assert choose_identity(None, None).identity != choose_identity(None, None).identity
    assert choose_identity(UUID, None).incarnation < choose_identity(UUID, None).incarnation
    with pytest.raises(InvalidPeer):
        choose_identity("bob", None)


def test_file_and_argument_must_agree(path, tmp_path):
    choose_identity(UUID, path).kept.release()
    with pytest.raises(InvalidConfig, match="give one of them"):
        choose_identity("0" * 32, path)


def test_nodes_can_use_an_identity_one_after_the_other(path, tmp_path):
    node = zyre.Node("a", identity=path, interface="lo", port=0)
    uuid = node.uuid
    with pytest.raises(IdentityInUse):
        zyre.Node("b", identity=path)
    node.start()
    node.stop()
    again = zyre.Node("a", identity=path, interface="lo", port=0)
    assert again.uuid == uuid
    again.stop()
    last = zyre.Node("a", identity=path)
    assert last.uuid == uuid
    last.stop()


@pytest.mark.slow
def test_a_node_that_cannot_start_keeps_neither_identity_nor_gossip_port(tmp_path):
    """A service that tries again with a new node was refused its own identity."""
    path, store = tmp_path / "identity.zpl", tmp_path / "store.db"
    store.write_bytes(b"no database" * 100)
    gossip = f"tcp://127.0.0.1:{unused_port()}"
    options = {"identity": path, "store": store, "gossip_bind": gossip, "interface": "lo", "port": 0}
    first = zyre.Node("a", **options)
    with pytest.raises(StoreError):
        first.start()
    second = zyre.Node("a", **options)
    with pytest.raises(StoreError):
        second.start()
    store.unlink()
    with first:
        assert first.uuid == second.uuid
        with pytest.raises(IdentityInUse):
            second.start()
        with pytest.raises(AddressInUse):
            zyre.Node("b", gossip_bind=gossip)
    second.stop()


@pytest.mark.parametrize("option", ["identity", "store"])
@pytest.mark.parametrize("place", ["folder", "file/below"])
def test_an_unusable_path_is_named(tmp_path, option, place):
    (tmp_path / "folder").mkdir()
    (tmp_path / "file").touch()
    path = tmp_path / place
    with pytest.raises(StoreError, match=re.escape(str(path))), zyre.Node(interface="lo", port=0, **{option: path}):
        pass


@pytest.mark.parametrize("option", ["store", "identity"])
@pytest.mark.parametrize("path", ["", b"name", 3])
def test_what_is_no_path_is_refused_with_an_example(option, path):
    """Regression test: an empty text stood for the present folder, and the error for other types did not name the
    argument."""
    with pytest.raises(zyre.InvalidConfig, match=f"{option} is .*, such as {option}='alice.{option}'"):
        zyre.Node(interface="lo", **{option: path})


def test_the_identity_stays_free_if_the_node_cannot_be_created(tmp_path):
    """The exception kept it locked, so a program could not try again with other arguments."""
    try:
        zyre.Node("a\0b", identity=tmp_path / "id")
    except zyre.UsageError:
        zyre.Node("a b", identity=tmp_path / "id").stop()
    else:
        pytest.fail("the name is invalid")


def test_a_start_after_the_clock_was_set_back_has_a_higher_number_than_all_terms(tmp_path, monkeypatch):
    """A leader's terms, and so its fencing tokens, are the number of its start plus the time since then."""
    path, day = tmp_path / "identity.zpl", 86400.0
    first = KeptIdentity(path)
    now = identity_file.clock.now() + 3 * day
    with monkeypatch.context() as patch:
        patch.setattr(identity_file.clock, "now", lambda: now)
        first.release()
    second = KeptIdentity(path)
    assert second.incarnation > first.incarnation + 3 * day * 1e9
    second.release()


def test_a_stopped_node_does_not_write_into_the_file_of_another(path, tmp_path):
    first = KeptIdentity(path)
    text = path.read_text().replace(str(first.uuid), str(UUID))
    path.write_text(text)
    first.release()
    assert path.read_text() == text


def test_a_used_identity_is_awaited_for_half_a_second_and_its_file_gets_the_time_that_it_ran(
    path, virtual, monkeypatch
):
    clock = virtual(identity_file)
    monkeypatch.setattr(identity_file, "_LOCK_POLL_INTERVAL", 0.125)
    first = KeptIdentity(path)
    with pytest.raises(zyre.IdentityInUse):
        KeptIdentity(path)
    assert clock.at == 100.5
    clock.sleep(9999.5)
    first.release()
    second = KeptIdentity(path)
    second.release()
    assert round((second.incarnation - first.incarnation) / 1e9) == 10_000


def test_a_path_that_the_system_refuses_is_explained(tmp_path):
    with pytest.raises(zyre.StoreError, match=r"cannot be used: .*null"):
        KeptIdentity(tmp_path / "a\0b")
