"""No service and no link gives more than a peer may have."""

import logging

import pytest

import zyre
import zyre.logs
import zyre.vitals
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from zyre.engine.security.authority import Authority, join_cluster, new_request
from zyre.recording import collect
from zyre.services import on_demand
from zyre.web.access.invitation import Invitation
from zyre.web.access.link_validity import Access, Grant
from zyre.web.access.received_links import Right
from zyre.wire.services import DIAGNOSIS, FILES, RECORDING, SUMMONS, VITALS

TEXTS = {"whisper": "Ann earns 4711", "shout": "staff only", "warning": "password=sesame"}


def recorded(node, peer, folder):
    collect(node, folder / "all.jsonl", last=600, following=0, timeout=PATIENCE, include_self=False)
    text = (folder / "all.jsonl").read_text("utf-8")
    assert '"counters"' in text
    return text


def counters(node, peer, folder):
    with zyre.vitals.Watch(node) as watch:
        watch.open(peer.uuid)
        until(lambda: watch.vitals(peer.uuid))
        return repr(watch.vitals(peer.uuid))


def offered(node, peer, folder):
    (folder / "file").write_text("text")
    (transfer := node.files.send(peer.uuid, folder / "file")).wait(PATIENCE)
    return repr(list(transfer))


#: For each service that answers without the program, a function that returns all that a peer gets from it.
VIEWS = {
    RECORDING: recorded,
    VITALS: counters,
    DIAGNOSIS: lambda node, peer, folder: repr(node.diagnose(peer=peer.uuid)),
    FILES: offered,
}


def test_each_service_that_answers_by_itself_is_checked(monkeypatch):
    services = set()
    monkeypatch.setattr(
        on_demand.OnDemand, "__init__", lambda self, node, service, start, **options: services.add(service)
    )
    zyre.Node(port=0)
    # A summons has no answer with data. tests/strangers/test_jobs.py checks which peers may put and do jobs.
    assert services == {*VIEWS, SUMMONS}


def memberships(folder, groups="public"):
    authority = Authority.found(folder / "authority", "office")
    for name, limits in (("payroll", {}), ("office", {}), ("owner", {}), ("visitor", {"groups": groups})):
        signed = authority.issue(request := new_request(name), **limits)
        certificate = zyre.Certificate(request.public_key, request.secret_key, signed.metadata)
        yield name, join_cluster(folder / name, "office", authority.public, certificate)


@pytest.mark.slow
@pytest.mark.parametrize(("asker", "may_see"), [("stranger", {"shout"}), ("visitor", set()), ("owner", set(TEXTS))])
@pytest.mark.parametrize("service", [pytest.param(one, marks=[pytest.mark.full] * (one != RECORDING)) for one in VIEWS])
def test_a_view_shows_a_peer_no_more_than_it_may_see(service, asker, may_see, port, tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.engine.receiving.flight_recorder.FlightRecorder.is_first", True)
    keys = {} if asker == "stranger" else dict(memberships(tmp_path))

    def node(name, *groups):
        if name == "stranger":  # it gets an answer only because all nodes are open
            monkeypatch.setenv("ZYRE_PAIRINGS", str(tmp_path / name))
        options = {"membership": keys[name]} if keys else {"open": True}
        return zyre.Node(name, port=port, interface="lo", groups=groups, **options)

    with node("payroll", "STAFF") as payroll, node("office") as office:
        office.group("STAFF").wait_for(1, PATIENCE)
        office.whisper("payroll", TEXTS["whisper"])
        office.shout("STAFF", TEXTS["shout"])
        logging.getLogger("zyre").warning(TEXTS["warning"])
        expect(payroll, zyre.Shout)
        with node(asker) as asking:
            seen = VIEWS[service](asking, asking.wait_for("payroll", PATIENCE), tmp_path)
    assert {kind for kind, text in TEXTS.items() if text in seen} == (may_see if service == RECORDING else set())
    assert asker != "visitor" or '"whisper"' not in seen


@pytest.mark.slow
@pytest.mark.parametrize("groups", ["public", "LOGS"])
def test_a_member_with_a_limit_reads_log_lines_only_with_the_right_to_them(groups, port, tmp_path):
    keys, names = dict(memberships(tmp_path, groups)), ("payroll", "owner", "visitor")
    payroll, owner, visitor = (zyre.Node(name, port=port, interface="lo", membership=keys[name]) for name in names)

    def lines(node):
        node.wait_for("payroll", PATIENCE)
        return [line.text for line in zyre.logs.watch(node, follow=False) if isinstance(line, zyre.logs.Line)]

    with payroll, owner, visitor:
        (logger := logging.Logger("database")).addHandler(zyre.logs.Handler(payroll))
        logger.warning(TEXTS["warning"])
        until(lambda: lines(owner))
        if groups == "LOGS":
            until(lambda: lines(visitor))
        else:
            assert not lines(visitor)


RIGHTS = {"nothing": {"read_only": True}, "own": {"only_own": True}, "all": {}}


@pytest.mark.parametrize("own", RIGHTS)
@pytest.mark.parametrize("other", RIGHTS)
def test_the_link_of_another_computer_writes_no_more_than_an_own_one(own, other):
    access = Access([Invitation("guests", **RIGHTS[own]), Invitation("host", is_private=True)])
    links = {"guest": Invitation("", **RIGHTS[other]), "host": Invitation("", is_private=True)}
    access.site.received.rights = {name: Right(link) for name, link in links.items()}
    rights = [access.right(Grant(name, is_own=False)).invitation.rights for name in links]
    assert rights == [min(own, other, key=list(RIGHTS).index), "all"]
