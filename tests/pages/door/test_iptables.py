"""The rules of iptables that stop the first packet of a guest."""

from ipaddress import IPv4Network

import pytest

from zyre.web.site.firewalls.iptables import objects_of
from zyre.web.site.firewalls.packet import Packet
from zyre.web.site.firewalls.ruleset import Ruleset


@pytest.mark.parametrize(
    ("rule", "blocks"),
    [
        ("-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", True),
        ("-m state --state NEW -j ACCEPT", False),
        ("-i wlan+ -p 6 -m multiport --dports 22,8080:8099 -j ACCEPT", False),
        ("-p udp -m udp --dport 8080 -j ACCEPT", True),
        ("! -i wlan0 -j ACCEPT", True),
        ("-s 10.42.0.7/32 -j ACCEPT", False),
        ("-s 192.168.0.0/16 -j ACCEPT", True),
        ('-m comment --comment "not -i eth0" -j ACCEPT', False),
        ('-m limit --limit 3/min -j LOG --log-prefix "in "', True),
        ("-m recent --set", True),
        ("-m set --match-set friends src -j ACCEPT", False),
        ("-j NFQUEUE --queue-num 0", False),
    ],
)
def test_only_a_sure_drop_counts(rule, blocks):
    saved = f"*filter\n:INPUT DROP [0:0]\n:own - [0:0]\n-A INPUT -j own\n-A own {rule}\nCOMMIT\n"
    packet = Packet("wlan0", IPv4Network("10.42.0.0/24"), "tcp", 8080)
    assert bool(Ruleset(objects_of(saved)).blocker(packet)) == blocks
