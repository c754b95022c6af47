"""Sites of real nodes: guests are peers, and strangers stay outside."""

import asyncio
import ipaddress
import socket
import ssl
import threading
from contextlib import contextmanager
from types import SimpleNamespace
from urllib.parse import urlsplit

import httpx
import pytest
import uvicorn
from click.testing import CliRunner
from starlette.applications import Starlette
from starlette.routing import Mount
from websockets.exceptions import ConnectionClosed, InvalidStatus

import zyre
import zyre.web
from tests.support.certificates import make_certificate
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from tests.web.http_client import LOCAL, unlock
from tests.web.page_client import PageClient, welcome
from zyre.cli import cli
from zyre.cli.start.web.run import show_codes
from zyre.web import WebLimits, serve
from zyre.web.site.app import PAGES

MIA = "1" * 32


def new_client(**options):
    return httpx.Client(**LOCAL | options)


def test_a_page_is_a_peer_for_the_whole_cluster(node, port):
    with (
        zyre.Node("office", interface="lo", port=port, groups=["CLASS"]) as office,
        serve(node, groups=["CLASS"], functions=["score"]) as site,
        PageClient(site) as page,
    ):
        assert expect(office, zyre.Enter, name="Mia").via == node.uuid
        assert (gateway := page.read("enter"))["name"] == "teacher"
        assert "via" not in gateway
        page.send("shout", group="CLASS", content=["hello"])
        for program in (node, office):
            assert expect(program, zyre.Shout, name="Mia").text == "hello"
        office.shout("CLASS", "to all")
        assert page.read("shout")["content"] == ["to all"]
        until(lambda: office.whisper("Mia", "to you"))
        assert page.read("whisper")["name"] == "office"
        node.service("score")(lambda request: f"3:2 for {request.name}")
        page.send("request", id=1, peer="teacher", service="score")
        assert page.read("answer")["content"] == ["3:2 for Mia"]


def test_a_page_that_returns_is_the_same_peer(node):
    with serve(node, groups=["CLASS"]) as site:
        first = welcome(site, guest=MIA)
        node.shout("CLASS", "while it slept")
        with PageClient(site, guest=MIA) as page:
            again = page.read("welcome")
            assert (again["uuid"], again["fresh"]) == (first["uuid"], False)
            assert page.read("shout")["content"] == ["while it slept"]
        assert [peer.name for peer in node.peers] == ["Mia"]
    assert len(node.peers) == 0


def test_a_copied_tab_makes_the_first_one_choose_a_new_identity(node):
    with serve(node) as site, PageClient(site) as first, PageClient(site, guest=first.guest, page="copy") as second:
        second.read("welcome")
        with pytest.raises(ConnectionClosed) as closed:
            first.read("never")
        assert closed.value.rcvd.code == 4001


@pytest.mark.parametrize("new", [{"name": "Ben"}, {"groups": ["NEWS"]}, {"headers": {"team": "blue"}}])
def test_a_page_that_was_loaded_again_joins_as_it_now_wishes(node, new):
    old = {"name": "Mia", "groups": ["CLASS"], "headers": {"team": "red"}}
    with serve(node, groups=["CLASS", "NEWS"]) as site:
        for page, wishes in (("1", old), ("1", old), ("2", old), ("3", {**old, **new})):
            welcome(site, guest=MIA, page=page, **wishes)
            (peer,) = node.peers
            assert {"name": peer.name, "groups": sorted(peer.groups), "headers": dict(peer.headers)} == wishes


def test_guests_with_the_same_name_get_a_number(node):
    with serve(node) as site:
        names = [welcome(site, name=name)["name"] for name in ("Mia", "Mia", "teacher")]
    assert names == ["Mia", "Mia 2", "teacher 2"]


@pytest.mark.parametrize(
    ("more", "reason"),
    [
        ({"key": "guessed"}, "This link is not valid"),
        ({"groups": ["SECRET"]}, "does not include the group SECRET"),
        ({"name": "second"}, "All 1 places are taken"),
    ],
)
def test_a_page_is_not_admitted_without_a_valid_link(node, more, reason):
    with serve(node, groups=["CLASS"], guests=1, seconds=3600) as site:
        welcome(site)
        with pytest.raises(ConnectionClosed, match=f"received 4003 .*{reason}"):
            welcome(site, **more)


def test_a_page_that_opens_another_link_gets_the_rights_of_that_link(node):
    with serve(node, groups=["CLASS"]) as site:
        key = site.invite(["NEWS"], read_only=True).url.partition("#")[2]
        first, second = welcome(site, guest=MIA), welcome(site, guest=MIA, key=key, page="2")
        assert [(one["groups"], one["read_only"]) for one in (first, second)] == [(["CLASS"], False), (["NEWS"], True)]
        assert [peer.groups for peer in node.peers] == [{"NEWS"}]


def test_a_link_that_works_once_admits_only_its_first_guest(node):
    with serve(node, groups=["CLASS"], limits=WebLimits(patience=0.1)) as site:
        key = site.invite(["CLASS"], once=True).url.partition("#")[2]
        uuid = welcome(site, guest=MIA, key=key)["uuid"]
        until(lambda: site.guests == 0)
        with pytest.raises(ConnectionClosed, match=r"received 4003 .*was used already"):
            welcome(site, key=key)
        assert welcome(site, guest=MIA, page="reloaded", key=key)["uuid"] == uuid


# -- requests of foreign pages -----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({}, 200),
        ({"Host": "localhost:1234"}, 200),
        ({"Host": "evil.example"}, 403),
        ({"Host": "10.1.2.3"}, 403),
        ({"Host": "[nonsense"}, 403),
        ({"Origin": "http://evil.example"}, 403),
        ({"Origin": "null"}, 403),
        ({"Origin": "http://[nonsense"}, 403),
    ],
)
def test_pages_are_served_only_under_our_own_names(node, headers, status):
    with serve(node, PAGES / "chat") as site, new_client() as client:
        assert client.get(f"http://127.0.0.1:{site.port}/", headers=headers).status_code == status


def test_a_code_needs_the_address_of_a_page(node):
    with serve(node) as site, new_client() as client:
        client.headers["Host"] = "localhost"  # phones cannot use this name
        answers = [client.post(f"http://127.0.0.1:{site.port}/zyre.qr", content=url) for url in ("/#key", "http://[x")]
    assert [answer.status_code for answer in answers] == [200, 400]
    assert answers[0].json()["url"] == site.url.partition("#")[0] + "#key"


def test_a_foreign_page_cannot_open_a_socket(node):
    with serve(node) as site, pytest.raises(InvalidStatus, match="403"):
        PageClient(site, http={"Origin": "http://evil.example"})


def test_a_further_name_is_served_and_stands_in_the_link(node):
    with serve(node, PAGES / "chat", hosts=["party.example", "127.0.0.1"]) as site, new_client() as client:
        assert [url.split(":")[1] for url in site.urls] == ["//party.example", "//127.0.0.1"], "each one once"
        answer = client.get(f"http://127.0.0.1:{site.port}/zyre.js", headers={"Host": "party.example"})
        assert answer.headers["content-type"].startswith("text/javascript")
        assert answer.headers["x-content-type-options"] == "nosniff"


@pytest.mark.parametrize("address", ["::1", "::"])
def test_pages_are_served_by_ipv6(node, address):
    with serve(node, groups=["G"], address=address) as site, new_client() as client:
        for url in {site.url, f"http://[::1]:{site.port}/"}:
            assert client.get(url.partition("#")[0] + "zyre.js").status_code == 200


@pytest.mark.parametrize(
    ("wrong", "reason"),
    [
        *(({name: "CLASS"}, rf"write {name}=\['CLASS'\]") for name in ("groups", "documents", "hosts", "latest")),
        ({"key": 1234}, "is a text"),
        ({"port": 65_536}, "is a number"),
        ({"seconds": 0}, "a time above 0"),
    ],
)
def test_wrong_arguments_are_explained(node, wrong, reason):
    with pytest.raises(zyre.InvalidConfig, match=reason):
        serve(node, PAGES / "chat", **wrong)


def test_a_port_that_is_in_use_is_an_error(node):
    with serve(node, port=0) as site, pytest.raises(zyre.AddressInUse, match=f":{site.port}"):
        serve(node, port=site.port)


@contextmanager
def running(application):
    """The port of a program's own web server."""
    listener = socket.create_server(("127.0.0.1", 0))
    server = uvicorn.Server(uvicorn.Config(application, log_config=None, ws="websockets-sansio"))
    thread = threading.Thread(target=server.run, args=([listener],))
    thread.start()
    try:
        yield listener.getsockname()[1]
    finally:
        until(lambda: server.started)
        server.should_exit = True
        thread.join(PATIENCE)


def test_a_program_mounts_the_pages_in_its_own_application(node):
    mounted = Starlette(routes=[Mount("/room", zyre.web.app(node, PAGES / "chat", groups=["CLASS"]))])
    with running(mounted) as port, new_client() as client:
        assert "<title>Chat</title>" in client.get(f"http://127.0.0.1:{port}/room/").text
        assert welcome(SimpleNamespace(port=port), folder="/room", key="")["groups"] == ["CLASS"]
        assert [peer.name for peer in node.peers] == ["Mia"]


def test_a_site_works_beside_asyncio(port):
    async def main():
        async with zyre.AsyncNode("teacher", interface="lo", port=port, groups=["CLASS"]) as node:
            with serve(node, groups=["CLASS"]) as site:
                page = await asyncio.to_thread(PageClient, site)
                page.send("shout", group="CLASS", content=["hello"])
                async for event in node:
                    if isinstance(event, zyre.Shout):
                        break
                await asyncio.to_thread(page.close)
                return event.name

    assert asyncio.run(main()) == "Mia"


def test_a_site_may_outlive_its_node(port):
    with zyre.Node("teacher", interface="lo", port=port) as node:
        site = serve(node)
    site.close()
    site.close()


def test_pages_are_encrypted_with_a_certificate(node, tmp_path):
    authority = make_certificate(tmp_path / "site.pem", "party.example")
    with serve(node, PAGES / "chat", hosts=["party.example"], tls=tmp_path / "site.pem") as site:
        assert site.url.startswith("https://party.example:")
        with new_client(verify=ssl.create_default_context(cadata=authority)) as client:
            answer = client.get(
                f"https://127.0.0.1:{site.port}/",
                headers={"Host": "party.example"},
                extensions={"sni_hostname": "party.example"},
            )
            assert answer.status_code == 200


def test_a_wrong_certificate_is_explained(node, tmp_path):
    site, key, other = (tmp_path / name for name in ("site.pem", "site.key", "other.pem"))
    certificate = make_certificate(site, "party.example")
    make_certificate(other, "other.example")
    _, mark, secret = site.read_text().partition("-----BEGIN PRIVATE KEY")
    for chain, content, reason in (
        (certificate, "", "contains no private key .*--tls-key"),
        (mark + secret, mark + secret, "contains no certificate"),
        ("\x30\x82", mark + secret, "not in the text format PEM; convert it"),
        (certificate, "-----BEGIN ENCRYPTED PRIVATE KEY-----", "has a password; remove it"),
        (certificate, other.read_text(), "belongs to another certificate"),
    ):
        site.write_text(chain, "utf-8")
        key.write_text(content)
        with pytest.raises(zyre.InvalidConfig, match=rf"certificate .* cannot be used: .*{reason}"):
            serve(node, tls=site, tls_key=key)
    with pytest.raises(zyre.InvalidConfig, match="cannot be read: No such file"):
        serve(node, tls=tmp_path / "missing.pem")


def test_a_link_with_a_chosen_key_stays_valid_after_a_restart(node):
    with serve(node, groups=["CLASS"], key="Grün 7") as first:
        url, port = first.url, first.port
    with serve(node, groups=["CLASS"], key="Grün 7", port=port) as site, PageClient(site) as page:
        assert site.url == url == f"http://127.0.0.1:{port}/#Gr%C3%BCn%207"
        assert page.read("welcome")["gateway"] == node.uuid


def test_connections_of_pages_leave_no_lines_in_the_program_s_log(node, caplog):
    caplog.set_level("INFO")
    with serve(node, groups=["CLASS"]) as site:
        welcome(site)
    assert [record for record in caplog.records if record.name.startswith("uvicorn")] == []


def test_a_folder_without_a_first_page_is_reported(node, tmp_path, caplog):
    with serve(node, tmp_path):
        assert "has no index.html" in caplog.text
    (tmp_path / "menu.txt").write_text("soup")
    with serve(node, tmp_path, files=tmp_path) as site, new_client() as client:
        assert "omits its shared files" in caplog.text
        assert unlock(client, site) == 204
        assert "menu.txt" not in client.get(site.url).text
        assert "it is a shared file" in caplog.text
    caplog.clear()
    (tmp_path / "index.html").write_text("hello")
    with serve(node, tmp_path):
        assert "index.html" not in caplog.text


def test_serving_needs_a_running_node():
    with pytest.raises(zyre.NodeNotStarted, match=r"zyre\.web\.serve"):
        serve(zyre.Node("teacher", interface="lo"))


def test_the_program_is_told_once_that_its_link_lacks_a_group(node, caplog):
    with serve(node) as site:
        for _ in range(2):
            with pytest.raises(ConnectionClosed):
                welcome(site, groups=["CLASS"])
    assert ["groups=['CLASS']" in record.getMessage() for record in caplog.records] == [True]


def test_the_command_serves_a_folder_of_any_name(port, tmp_path, monkeypatch):
    (tmp_path / "folder").mkdir()
    monkeypatch.chdir(tmp_path)
    arguments = ["web", "folder", "--interface", "lo", "--port", str(port), "--for", "0.01"]
    assert CliRunner().invoke(cli, arguments).exit_code == 0


def test_the_link_is_an_address_and_its_host_learns_that_it_is_not_encrypted(node):
    """Many phones cannot resolve names that end with .local, and users have taken plain HTTP for encrypted."""
    said = []
    output = SimpleNamespace(result=lambda kind, text, **fields: said.append(text), hint=said.append)
    with serve(node) as site:
        show_codes(output, site, None, None)
        ipaddress.ip_address(urlsplit(site.url).hostname)
        assert site.url in said[-1]
    assert "Not encrypted: others in this network can read" in said[0]


@pytest.mark.lan
@pytest.mark.veth
def test_a_site_has_a_link_for_each_ipv4_address_and_that_of_its_node_first():
    with zyre.Node(interface="vb", port=0) as node, serve(node) as site:
        assert [urlsplit(url).hostname for url in site.urls] == ["10.77.1.1", "10.77.0.1"]
