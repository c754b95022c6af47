"""The list of pairings: who is in it after pairings, introductions and removals, and what its folder survives."""

import errno
import itertools
import json
import os
import random
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import cache
from unittest.mock import ANY

import pytest

import zyre
from tests.support.pairing import pair, pairings_in
from tests.support.releases import ROOT
from zyre.engine.pairing import pairings as module
from zyre.engine.pairing.folder import PairingFolder
from zyre.engine.pairing.pairings import shared_pairings
from zyre.engine.security.enrolment import EnrolmentFailed
from zyre.engine.security.signing import signing_key_of
from zyre.security.grants import PAIRED, Grant
from zyre.security.own_computers import Voucher
from zyre.services.trust import pairing_advice
from zyre.version import PROTOCOL

needs_root = pytest.mark.skipif(not hasattr(os, "geteuid") or os.geteuid() != 0, reason="only root can give files away")


@pytest.fixture
def at(tmp_path, monkeypatch):
    """``at(*names)`` returns the pairings of these computers."""
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)
    one = cache(lambda name: pairings_in(tmp_path / name))
    return lambda *names: [one(name) for name in names]


def names(pairings):
    return sorted(pairings.stored.names().values()) if pairings.stored else []


def knows(one, other):
    return one.grants.get(other.keys.public) == PAIRED


def meet(one, other):
    """What two nodes do with each other's HELLO."""
    for receiver, sender in ((one, other), (other, one)):
        receiver.learn(sender.keys.public, sender.introduction)
    for receiver, sender in ((one, other), (other, one)):
        if sender.has_other_list(receiver.keys.public, receiver.introduction):
            receiver.take_list(sender.keys.public, sender.list_for(receiver.keys.public))


def remove(at, other):
    at.change(lambda stored: stored.without(other.keys.public))


def test_two_computers_pair_and_show_strangers_only_a_digest(at, tmp_path):
    desk, laptop = at("desk", "laptop")
    pair(desk, laptop)
    assert names(desk) == names(laptop) == names(pairings_in(tmp_path / "desk")) == ["desk", "laptop"]
    assert not desk.has_other_list(laptop.keys.public, laptop.introduction)
    assert (len(desk.introduction), desk.introduction != laptop.introduction) == (16, True)


@pytest.mark.parametrize("seed", range(5))
def test_the_newest_computer_meets_each_other_one_while_all_introducers_are_off(at, seed):
    computers, chance = at(*"abcdefg"), random.Random(seed)
    introducer = computers[0]
    for new in computers[1:]:
        pair(*chance.sample([introducer, new], 2))
        introducer = new if chance.random() < 0.7 or new is computers[-1] else introducer
    newest = computers[-1]
    for other in chance.sample(computers[:-1], 6):
        meet(other, newest)
        assert names(other) == list("abcdefg")


def test_two_sets_merge(at):
    desk, laptop, pi, shed = at("desk", "laptop", "pi", "shed")
    pair(desk, laptop)
    pair(pi, shed)
    pair(laptop, pi)
    meet(shed, pi)
    meet(shed, desk)
    assert names(desk) == ["desk", "laptop", "pi", "shed"]


def test_a_removal_spreads_and_spares_the_computers_that_the_removed_one_has_introduced(at):
    desk, laptop, pi = at("desk", "laptop", "pi")
    pair(desk, laptop)
    pair(laptop, pi)
    meet(desk, pi)
    remove(desk, laptop)
    meet(desk, pi)
    assert names(desk) == names(pi) == ["desk", "pi"]


def test_a_removed_computer_comes_back_only_by_a_new_pairing(at):
    desk, laptop, pi, thief = at("desk", "laptop", "pi", "thief")
    pair(desk, pi)
    pair(desk, laptop)
    remove(desk, laptop)
    meet(desk, pi)
    own = laptop.stored.own
    self_made = Voucher(own.me.signing_key, own.me, 99)
    self_made = self_made._replace(signature=signing_key_of(laptop.keys).sign(self_made.signed))
    forged = self_made._replace(signer=desk.stored.own.me.signing_key)
    for other, introduction in itertools.product((desk, pi), (self_made.encode(), forged.encode())):
        other.learn(own.me.key, f"{laptop.introduction} {introduction}")
        other.take_list(own.me.key, replace(own, vouchers=own.vouchers | {self_made}).encode())
    pair(laptop, thief)
    for one, other in itertools.product((desk, pi), (laptop, thief)):
        meet(one, other)
    assert names(desk) == names(pi) == ["desk", "pi"]
    pair(desk, laptop)
    meet(pi, laptop)
    assert knows(pi, laptop)


def test_a_removal_also_ends_what_the_thief_has_added_at_a_computer_that_did_not_know(at):
    desk, laptop, pi, thief = at("desk", "laptop", "pi", "thief")
    pair(desk, pi)
    pair(desk, laptop)
    remove(desk, laptop)
    pair(laptop, thief)
    meet(pi, thief)
    assert knows(pi, thief)
    meet(desk, pi)
    assert names(desk) == names(pi) == ["desk", "pi"]


def test_a_removed_computer_learns_only_of_its_removal_and_keeps_its_friends(at):
    desk, laptop, pi, shed, bob = at("desk", "laptop", "pi", "shed", "bob")
    pair(desk, pi)
    pair(desk, laptop)
    pair(laptop, bob, ["photos"])
    remove(desk, laptop)
    pair(desk, shed)
    notice = desk.list_for(laptop.keys.public)
    assert json.loads(notice) == {"vouchers": [], "removals": {laptop.keys.public: ANY}, "names": {}}
    assert desk.list_for(bob.keys.public) == b""
    meet(desk, laptop)
    assert names(laptop) == ["bob", "laptop"]
    pair(pi, laptop)  # pi has not heard of the removal
    laptop.take_list(desk.keys.public, notice)
    meet(desk, laptop)
    assert names(desk) == ["desk", "laptop", "pi", "shed"]
    assert names(laptop) == ["bob", "desk", "laptop", "pi", "shed"]


def test_computers_that_have_removed_each_other_can_pair_again(at):
    desk, laptop = at("desk", "laptop")
    for _ in range(2):
        pair(desk, laptop)
        assert knows(desk, laptop) & knows(laptop, desk)
        remove(desk, laptop)
        remove(laptop, desk)
        assert names(desk) + names(laptop) == ["desk", "laptop"]


def test_a_friend_gets_its_names_and_no_list_and_introduces_nobody(at):
    desk, laptop, friend, sister = at("desk", "laptop", "friend", "sister")
    pair(desk, laptop)
    pair(friend, sister)
    assert "laptop" not in str(pair(desk, friend, ["photos"]))
    pair(desk, friend, ["music"])
    grant = Grant(everything=False, names=frozenset({"photos", "music"}))
    assert desk.grants[friend.keys.public] == friend.grants[desk.keys.public] == grant
    for one, other in itertools.combinations((desk, laptop, friend, sister), 2):
        meet(one, other)
        one.take_list(other.keys.public, other.shared_list)
    assert (names(desk), names(laptop)) == (["desk", "friend", "laptop"], ["desk", "laptop"])
    remove(desk, friend)
    assert friend.keys.public not in desk.grants


def test_a_removal_leaves_nothing_of_an_earlier_friendship(at):
    desk, laptop = at("desk", "laptop")
    pair(desk, laptop, ["photos"])
    pair(desk, laptop)
    with pytest.raises(zyre.UsageError, match="zyre pair remove laptop"):
        pair(desk, laptop, ["photos"])
    remove(desk, laptop)
    assert list(desk.grants) == [desk.keys.public]


def test_a_namesake_keeps_its_number(at):
    desk, first, second = at("desk", "first", "second")
    pair(desk, first, names=(None, "pi"))
    pair(desk, second, names=(None, "pi"))
    remove(desk, first)
    meet(desk, second)
    assert names(desk) == names(second) == ["desk", "pi-2"]


@pytest.mark.parametrize("only", [(), ("photos",)])
@pytest.mark.parametrize("lost", range(4))
def test_an_interruption_changes_nothing(at, lost, only):
    desk, laptop = at("desk", "laptop")
    with pytest.raises(EnrolmentFailed):
        pair(desk, laptop, only, lost=lost)
    assert sorted(os.listdir(desk.folder.path) + os.listdir(laptop.folder.path)) == ["key", "key", "lock", "lock"]


@pytest.mark.parametrize("only", [(), ("photos",)])
@pytest.mark.parametrize("step", [1, -1], ids=["in the same roles", "in swapped roles"])
def test_a_lost_last_message_is_reported_and_a_second_pairing_mends_it(at, only, step):
    desk, laptop = at("desk", "laptop")
    with pytest.raises(EnrolmentFailed, match=r"desk may have stored.*pair again.*'zyre pair remove' there"):
        pair(desk, laptop, only, lost=4)
    assert (names(desk), names(laptop)) == (["desk", "laptop"], [])
    pair(*[desk, laptop][::step], only)
    assert desk.grants[laptop.keys.public] == laptop.grants[desk.keys.public] == Grant(not only, frozenset(only))
    assert names(desk) == names(laptop) == ["desk", "laptop"]


def fill_disk(pairings, monkeypatch):
    def fail(*arguments, **options):
        raise OSError(errno.ENOSPC, "No space left on device", "list")

    monkeypatch.setattr(pairings.folder, "write", fail)


@pytest.mark.parametrize("full", [0, 1])
def test_a_full_disk_on_either_side_changes_nothing(at, monkeypatch, full):
    both = at("desk", "laptop")
    fill_disk(both[full], monkeypatch)
    with pytest.raises(OSError, match="No space"):
        pair(*both)
    assert [one.stored for one in both] == [None, None]


def test_a_removal_holds_on_a_full_disk(at, monkeypatch, caplog):
    desk, laptop, pi = at("desk", "laptop", "pi")
    pair(desk, laptop)
    pair(desk, pi)
    remove(desk, laptop)
    fill_disk(pi, monkeypatch)
    meet(desk, pi)
    os.utime(pi.folder.path_of("list"))
    pi.refresh()
    assert (names(pi), "only until this program ends" in caplog.text) == (["desk", "pi"], True)


def test_a_stranger_causes_no_verification_and_no_exception(at, monkeypatch):
    desk, laptop, *strangers = at("desk", "laptop", "a", "b", "c")
    pair(desk, laptop)
    pair(*strangers[:2])
    pair(*strangers[1:])
    monkeypatch.setattr(module, "is_genuine", lambda voucher: pytest.fail("verified"))
    text = strangers[2].introduction
    for introduction in (text, text[:-5], "", " ", "a b", "x " + "A" * 219 + "=", "x \udcff", "x y" * 9999):
        desk.learn(strangers[2].keys.public, introduction)
    for junk in (b"", b"[]", b"[" * 9999, b'{"vouchers": [1]}', b'{"vouchers": [], "removals": {"a": 1}}', b"\xff"):
        desk.take_list(laptop.keys.public, junk)
    assert names(desk) == ["desk", "laptop"]


def test_a_running_process_closes_when_its_list_is_damaged(at, tmp_path, caplog):
    desk, laptop = at("desk", "laptop")
    pair(desk, laptop)
    (tmp_path / "desk/list").write_text("")
    desk.refresh()
    assert (knows(desk, laptop), caplog.text.count("is damaged"), "zyre pair" in desk.problem) == (False, 1, True)
    pair(desk, laptop)
    assert (knows(desk, laptop), desk.problem) == (True, "")


def test_a_process_that_has_outlived_its_key_asks_for_a_restart(at, tmp_path):
    desk, laptop = at("desk", "laptop")
    shutil.rmtree(tmp_path / "desk")
    pair(pairings_in(tmp_path / "desk"), laptop)
    desk.refresh()
    assert (knows(desk, laptop), "Restart this program" in desk.problem) == (False, True)


def test_the_sample_of_the_manual_opens(tmp_path):
    page = (ROOT / "docs/reference/protocol/file-layouts.md").read_text("utf-8")
    for name, text in re.findall(r"(?ms)^```text pairings/(\w+)\n(.*?)^```", page):
        (tmp_path / name).write_bytes(text.encode())
    desk = pairings_in(tmp_path)
    rights = {name: desk.grants[key] for key, name in desk.stored.names().items()}
    assert rights == {"desk": PAIRED, "laptop": PAIRED, "bob": Grant(everything=False, names=frozenset({"photos"}))}
    assert (desk.is_private, all(map(module.is_genuine, desk.stored.own.vouchers))) == (True, True)


def test_first_nodes_that_start_at_once_get_one_key(tmp_path):
    with ThreadPoolExecutor(8) as pool:
        keys = set(pool.map(lambda _: pairings_in(tmp_path / "new").keys, range(8)))
    assert len(keys) == 1


def test_changes_of_two_processes_are_both_kept(at, tmp_path):
    desk, laptop, pi = at("desk", "laptop", "pi")
    other_process = pairings_in(tmp_path / "desk")
    pair(desk, laptop)
    pair(other_process, pi)
    remove(desk, laptop)
    assert names(desk) == ["desk", "pi"]


def test_without_a_writable_home_only_this_process_has_the_key(tmp_path, monkeypatch):
    (tmp_path / "file").touch()
    monkeypatch.setenv("ZYRE_PAIRINGS", str(tmp_path / "file/folder"))
    pairings = shared_pairings()
    assert (pairings is shared_pairings(), len(pairings.grants), "ZYRE_PAIRINGS" in pairings.problem) == (True, 1, True)
    server = zyre.Peer(zyre.PeerId("A" * 32), "server", "", {}, frozenset(), "", protocol=PROTOCOL)
    assert "ZYRE_PAIRINGS" in pairing_advice([server])
    with pytest.raises(zyre.StoreError, match="no key can be kept"):
        pairings.set_private(True)


@pytest.fixture
def sudo(tmp_path, monkeypatch):
    """The home of a user who has called sudo."""
    monkeypatch.delenv("ZYRE_PAIRINGS")
    monkeypatch.setattr("zyre.support.system.users._is_root", lambda: True)
    for variable, value in {"HOME": tmp_path / "root", "SUDO_USER": "ann", "SUDO_HOME": tmp_path / "ann"}.items():
        monkeypatch.setenv(variable, str(value))
    return tmp_path / "ann"


def test_under_sudo_there_are_no_pairings_if_the_calling_user_has_no_home(sudo, tmp_path):
    assert (shared_pairings().folder, os.listdir(tmp_path)) == (None, [])


@needs_root
@pytest.mark.not_on_windows("has no sudo")
def test_under_sudo_all_files_belong_to_the_calling_user(sudo, at):
    sudo.mkdir()
    try:
        os.chown(sudo, 1234, 1234)
    except OSError:
        pytest.skip("this user namespace has only one user")
    pair(shared_pairings(), *at("laptop"))
    shared_pairings().set_private(True)
    owners = {path.name: (path.stat().st_uid, path.stat().st_mode & 0o077) for path in sudo.rglob("*")}
    assert owners == dict.fromkeys((".zyre-pairings", "key", "list", "lock", "private"), (1234, 0))


@pytest.mark.not_on_windows("has no fork")
def test_a_forked_child_reads_its_pairings_although_a_thread_held_their_lock():
    pairings = shared_pairings()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(module._lock.acquire).result()
        if (child := os.fork()) == 0:
            os._exit(not module._lock.acquire(blocking=False) or shared_pairings() is not pairings)
        pool.submit(module._lock.release).result()
    assert os.waitpid(child, 0)[1] == 0


def test_a_folder_that_stays_locked_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.engine.pairing.folder._LOCK_TIMEOUT", 0.01)
    folder = PairingFolder(str(tmp_path))
    with folder.locked(), pytest.raises(OSError, match="keeps it locked"), folder.locked():
        pass


@pytest.mark.slow
def test_a_paired_node_starts_without_heavy_imports(at):
    desk, laptop = at("desk", "laptop")
    pair(desk, laptop)
    program = """if True:
        import sys, zmq
        before = set(sys.modules)
        import zyre
        with zyre.Node(interface="lo", port=0):
            print(*{"cryptography", "pathlib", "asyncio"} & (sys.modules.keys() - before))
    """
    environment = os.environ | {"ZYRE_PAIRINGS": desk.folder.path}
    assert subprocess.check_output([sys.executable, "-c", program], env=environment).strip() == b""
