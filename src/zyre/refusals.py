"""Why a node refuses another one: the codes of Refused events, each with an explanation and a remedy."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal, TypeAlias

__all__ = ["EXPLANATIONS", "RefusalCode"]

#: The reason in a Refused event.
RefusalCode: TypeAlias = Literal[
    "unknown key",
    "revoked",
    "expired",
    "crowded",
    "too often",
    "other domain",
    "denied address",
    "open peer",
    "secured peer",
    "wrong key",
    "wrong secret",
    "replayed",
    "redirected",
    "stale",
    "forbidden group",
    "no descriptors",
    "other cluster",
    "out of scope",
]

#: For each reason: what has happened, and how to admit the node.
EXPLANATIONS: Final[Mapping[RefusalCode, str]] = {
    "unknown key": "Its key is not known to this node. To admit it, put its public certificate into the directory of "
    "Access(certificates=...), or its key into Access(keys=...). In a cluster with an authority, enroll it: run "
    "'zyre invite' at the authority and 'zyre enroll' on its machine.",
    "revoked": "Its certificate was removed or revoked, or Access was changed. To admit it again, put its "
    "certificate back, or enroll it with a new key: 'zyre invite' and 'zyre enroll --renew'.",
    "expired": "Its certificate has expired, or the clock of one of the two machines is wrong. To renew it, run "
    "'zyre invite --renew' at the authority and 'zyre enroll --renew' on its machine.",
    "crowded": "Its key is not known yet, and too many unauthenticated connections are open (Limits.strangers). It "
    "is admitted when some of them are closed, or when its beacon arrives.",
    "too often": "Its address had too many refused handshakes within ten seconds (Limits.handshakes). Further ones "
    "are refused without examination, and counted together. Either someone is guessing keys, or a node keeps trying "
    "with a wrong one: the earlier refusals tell the reason. Known peers at that address are still admitted.",
    "other domain": "Its certificate is known, but the metadata 'domains' does not contain the domain of this node.",
    "denied address": "Its address is denied, or is not among the allowed ones: see Access(allow=..., deny=...).",
    "open peer": "This node is private or secured, and meets no strangers. If it is private, run 'zyre pair' on both "
    "computers. Otherwise give the peer the same secret, or a certificate; or use another port for this node.",
    "secured peer": "It is private or secured, and meets no strangers. If it is private, run 'zyre pair' on both "
    "computers. Otherwise give this node the same secret, or a certificate; or use another port for this node.",
    "wrong key": "It uses a key that differs from the one in its beacon, or that it does not own. Either it was "
    "restarted a moment ago, or another node is impersonating it.",
    "wrong secret": "It uses another secret than this node, or its beacons are forged. To admit it, give it exactly "
    "the same secret=... (ZYRE_SECRET, ZYRE_SECRET_FILE).",
    "replayed": "A valid beacon arrived a second time: either it was recorded and sent again, or the network delays "
    "datagrams.",
    "redirected": "Its beacon arrived from an address that does not belong to the sender. Either another machine "
    "forwards it, or there is a NAT in between; then connect to that node by its endpoint.",
    "forbidden group": "It joined or sent to a group that its certificate does not permit. To permit it, add the "
    "group to the metadata 'groups' of its certificate in the directory of Access(certificates=...). In a cluster "
    "with an authority, run 'zyre invite --renew --groups ...' there and 'zyre enroll --renew' on its machine.",
    "stale": "It belongs to the same cluster, but the time in its beacon is wrong: either its clock differs from this "
    "machine's by more than Limits.beacon_age, or the beacon is a recording.",
    "other cluster": "It belongs to another cluster on the same port. To connect both nodes, give them the same "
    "cluster=... (or ZYRE_CLUSTER), or none: nodes of other implementations are in the cluster without a name.",
    "out of scope": "It is outside the scope of this node, or this node is outside its scope. scope='link' covers "
    "the networks that this computer is connected to, 'host' only this computer; 'any' (ZYRE_SCOPE=any) admits all.",
    "no descriptors": "This process has almost no file descriptors left, and libzmq would abort it without any. Each "
    "peer takes three. Raise the limit, for instance with 'ulimit -n 65536' or with LimitNOFILE= in the systemd "
    "unit. The peer is admitted as soon as descriptors are free.",
}
