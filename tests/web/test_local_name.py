"""The stored name of a site. tests/lan/networks resolves it."""

import re

import pytest

import zyre
from zyre.web import serve
from zyre.web.site.local_name import LocalName, Naming


@pytest.mark.parametrize(
    ("title", "stem"),
    [("Große Küche", "grosse-kuche"), ("写真", "zyre"), ("pi.local", "pi"), ("a\udcff.b", "a-b"), ("x" * 99, "x" * 20)],
    ids=range(5),
)
def test_any_title_gives_a_valid_name(tmp_path, title, stem):
    with LocalName(Naming(title, "", tmp_path)) as name:
        assert re.fullmatch(rf"{stem}-\w{{5}}\.local", name.host)


def test_a_second_server_of_one_site_has_another_name(tmp_path):
    naming = Naming("quiz", "", tmp_path)
    with LocalName(naming) as first, LocalName(naming) as second:
        assert first.host != second.host


def test_a_name_lasts_without_a_writable_folder(tmp_path):
    (tmp_path / "file").touch()
    naming = Naming("quiz", "", tmp_path / "file")
    assert LocalName(naming).host == LocalName(naming).host


def test_the_port_of_bookmarks_outlasts_a_run_at_another(tmp_path, caplog):
    for port in (8081, 8082, 8081):
        with LocalName(Naming("quiz", "", tmp_path)) as name:
            name.note_port(port)
    assert ["port 8081" in message for message in caplog.messages] == [True]


@pytest.mark.parametrize(
    "options", [{"interface": "lo"}, {"scope": "host"}, {"config": zyre.NodeConfig(endpoint="tcp://127.0.0.1:*")}]
)
def test_a_site_on_loopback_has_no_name(tmp_path, options):
    with zyre.Node(port=0, **options) as node, serve(node, name="quiz", store=tmp_path) as site:
        assert (site.name_url, len(site.urls)) == ("", 1)
