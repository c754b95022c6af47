"""A simulated cluster with an authority. Each node has the real MemberProtection; only CURVE is left out."""

import time
from dataclasses import replace
from functools import partial
from unittest.mock import patch

from zyre.config import Limits, NodeConfig
from zyre.core.admission.hello import IDENTITY_SIZE
from zyre.core.node import NodeMachine
from zyre.engine.security.authority import Authority, Member, new_request
from zyre.engine.security.member_certificates import MemberProtection
from zyre.engine.transport.sender_info import screen
from zyre.security.revocation import NONE_REVOKED
from zyre.sim.host import SimHost

from .cluster import Cluster


class MemberHost(SimHost):
    def __init__(self, member, network, box, scheduler, profile, *others):
        self.protection = protection = MemberProtection(member, profile.identity.octets, profile.config)
        with patch("zyre.sim.host.NodeMachine", partial(NodeMachine, signer=protection.signatures)):
            super().__init__(network, box, scheduler, protection.introduce(profile), *others)
        self.transport.identity += protection.public_key.encode()
        protection.attach(lambda report: self._call_soon(partial(self.on_report, report)), lambda: self.driver.roster)
        self.overheard = None
        """A test can set a list, which gets all bytes that arrive."""

    def on_hello_from(self, sender):
        pass

    def on_messages(self, messages):
        judge = self.protection.member_records.judge
        messages = [one for one in messages if judge(one[0][IDENTITY_SIZE:].decode(), time.time()) != "revoked"]
        if self.overheard is not None:
            self.overheard += map(b"".join, messages)
        for sender in screen(messages, self.protection, ""):
            self.driver.on_hello_from(sender)
        self.protection.signatures.screen(messages)
        super().on_messages(messages)


def issue(authority, name, **permissions):
    request = new_request(name)
    certificate = replace(authority.issue(request.public, **permissions), secret_key=request.secret_key)
    return Member(authority.directory, authority.cluster, authority.public, certificate, NONE_REVOKED)


class CertifiedCluster(Cluster):
    """``permitted`` returns the groups in the certificate of the node with a number, or None."""

    def __init__(self, folder, size=14, mesh=2, permitted=lambda number: None, **options):
        self.authority = Authority.found(folder / "authority", "large")
        super().__init__(0, config=NodeConfig(limits=Limits(mesh=mesh)), **options)
        self.nodes = [self.add(f"n{number}", permitted(number)) for number in range(size)]

    def as_member(self, member):
        return patch("zyre.sim.world.SimHost", partial(MemberHost, member))

    def add(self, name, permitted=None, member=None, **options):
        member = member or issue(self.authority, name, **({"groups": permitted} if permitted else {}))
        with self.as_member(member):
            return super().add(name, **options)

    def revoke(self, node, at):
        """Revoke the key of ``node``, and give the list only to the node ``at``."""
        self.authority.revoke(node.name)
        at.host.protection.learn(self.authority.revoked)
