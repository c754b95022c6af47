"""Real and simulated nodes give the same rights to own computers, friends and strangers."""

from tests.support.computers import meet

PAIRED, STRANGER, FRIEND = (True, set()), (False, set()), (False, {"photos"})


def check_rights(laptop, desk, eve, bob):
    def rights(node):
        return {peer.name: (peer.paired, peer.paired_for) for peer in node.peers}

    assert rights(laptop) == {"desk": PAIRED, "eve": STRANGER, "bob": FRIEND}
    assert rights(desk) == {"laptop": PAIRED, "eve": STRANGER, "bob": FRIEND}
    assert rights(eve) == {"laptop": STRANGER, "desk": STRANGER, "bob": STRANGER}
    assert rights(bob) == {"laptop": FRIEND, "desk": FRIEND, "eve": STRANGER}


def test_real_nodes(own, stranger, friend):
    nodes = own("laptop"), own("desk"), stranger("eve"), friend("bob", ["photos"])
    meet(*nodes)
    check_rights(*nodes)


def test_simulated_nodes_also_after_a_restart(lan):
    laptop, eve, bob = lan.node("laptop"), lan.node("eve", paired=False), lan.node("bob", paired_for=["photos"])
    nodes = [laptop, lan.node("desk"), eve, bob]
    lan.settle()
    check_rights(*nodes)
    nodes = [lan.restart(node) for node in nodes]
    lan.settle()
    check_rights(*nodes)
