"""Chooses the receivers of files from the name, identity or group that a program gives to ``send``."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zyre.errors import InvalidPeer, UsageError
from zyre.services.trust import pairing_advice

if TYPE_CHECKING:
    from zyre.files.own_node import OwnNode
    from zyre.roster import Peer

__all__ = ["choose_receivers"]


def choose_receivers(own_node: OwnNode, target: object, is_open: bool) -> tuple[list[Peer], str]:
    """Return the receivers, and their group, which is empty if ``target`` is one peer.

    Strangers are chosen only if ``is_open``. Even then, a stranger's name never hides a paired peer or a group with
    paired members. Raises InvalidPeer, UsageError.
    """
    own_node.await_discovery(target, is_open)
    peers, name = own_node.peers, target if isinstance(target, str) else ""
    named = list(peers.named(name)) if name else []
    if not named and (identified := peers.get(target)) is not None:
        named = [identified]
    members = list(filter(own_node.has_node, peers.in_group(name))) if name else []
    everybody = named + members
    admitted_members = [peer for peer in members if own_node.admits_to_files(peer, name)]
    # On an open node, all peers are admitted, so the paired ones must be preferred explicitly.
    admitted_named = [peer for peer in named if peer.paired] or list(filter(own_node.admits, named))
    if admitted_named or admitted_members or not is_open:
        named, members = admitted_named, members if is_open and admitted_members else admitted_members
    if named and members:
        raise UsageError(f"{target!r} is the name of a peer and of a group: give the uuid of the peer")
    if members:
        return members, name
    if guest := next((peer for peer in named or everybody if not own_node.has_node(peer)), None):
        raise UsageError(f"{guest.name} is a guest without a node, such as a phone: share files on its page instead")
    if everybody and not named:
        raise InvalidPeer(target, f"gets no files: {pairing_advice(everybody)}")
    # ``find`` raises the error for a name that no peer has, or that several have.
    return named if len(named) == 1 else [own_node.find(target)], ""
