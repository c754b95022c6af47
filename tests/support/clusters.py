"""Create clusters with an authority, and members of them, in the directory of a test."""

import time

import zyre
from zyre.engine.security.authority import Authority, join_cluster, new_request
from zyre.services.runtime import runtime_of


class LabCluster:
    """An authority, and the directories of its members."""

    def __init__(self, root, name="lab"):
        self.root = root
        self.authority = Authority.found(root / f"{name}-authority", name)

    def member(self, name, directory=None, **options):
        """Create a member. With ``renew=True``, the member in ``directory`` gets a new key."""
        request = new_request(name)
        signed = self.authority.issue(request, **options)
        mine = zyre.Certificate(signed.public_key, request.secret_key, signed.metadata)
        return join_cluster(self.root / (directory or name), self.authority.cluster, self.authority.public, mine)


def look(node):
    """Have the node check its files now, and not within two seconds."""
    protection = runtime_of(node).protection
    protection.alarm.set(time.monotonic())
