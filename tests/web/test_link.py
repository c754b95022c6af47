"""What the host of a site reads before the first guest joins."""

import ipaddress
from types import SimpleNamespace
from urllib.parse import urlsplit

import pytest

from zyre.cli.web import _show_link
from zyre.web import serve
from zyre.web.addresses import link_hosts


def test_the_link_is_an_address_and_its_host_learns_that_it_is_not_encrypted(node):
    """Many phones cannot resolve names that end with .local, and users have taken plain HTTP for encrypted."""
    said = []
    output = SimpleNamespace(result=lambda kind, text, **fields: said.append(text), hint=said.append)
    with serve(node) as site:
        _show_link(site, output)
        ipaddress.ip_address(urlsplit(site.url).hostname)
        assert site.url in said[0]
    assert "not encrypted: anyone in this network can read" in said[1]


@pytest.mark.lan
def test_a_site_has_a_link_for_each_ipv4_address_and_that_of_its_node_first():
    assert link_hosts(SimpleNamespace(endpoint="tcp://10.77.1.1:5671"), "0.0.0.0") == ["10.77.1.1", "10.77.0.1"]
