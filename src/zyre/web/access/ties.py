"""Decides which other computers are trusted with the files of a site. Equal names of pages or files are not enough.

Two computers are *tied*, and trust each other fully, if their cluster is secured or has a name, if both were given the
name of the site's group, or if they share a secret: a key that a person chose for the link, or the secret of a
household. All other computers are *strangers*. A stranger gets access to an item, such as one film, only if it proves
that it already has the same content under the same name. Empty files and the example talk do not count.

Proofs work by challenge and response. A proof is a MAC over both identities and a nonce of the receiver, with the
secret or the content's digest as its key. So a node gains nothing by replaying or forwarding a proof.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Collection, Mapping
from hashlib import blake2b
from typing import Final, NamedTuple, TypeAlias

from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.services.circles import Circles, circles_of
from zyre.services.runtime import runtime_of
from zyre.web.access.invitation import Invitation, stretched

__all__ = ["PAGE", "STRANGER", "TIED", "Contents", "Standing", "Ties", "digest_of", "has_every_group", "ties_of"]

#: The item that gives a stranger access to a page as a whole, with its state and its document.
PAGE: Final = "page"

Contents: TypeAlias = Mapping[bytes, tuple[str, ...]]
"""Digests of content, each with the items that a stranger gets if it has this content."""

_log = logging.getLogger("zyre")


def digest_of(*parts: str | bytes) -> bytes:
    """Return a digest of some content. The digest serves as the key for proofs, so it must never be sent."""
    digest = blake2b(digest_size=32, person=b"zyre content")
    for part in parts:
        data = part.encode("utf-8", "surrogatepass") if isinstance(part, str) else part
        digest.update(len(data).to_bytes(8) + data)
    return digest.digest()


class Standing(NamedTuple):
    """How far another computer is trusted: fully if ``is_tied``, and otherwise only with the ``items`` that it has
    proven to have. Each item is given together with the group of its page."""

    is_tied: bool
    items: frozenset[tuple[str, str]] = frozenset()

    def has(self, group: str, item: str = PAGE) -> bool:
        """Whether the computer and its guests may have an item of a page."""
        return self.is_tied or (group, item) in self.items

    def covers(self, other: Standing) -> bool:
        """Whether this standing gives access to everything that ``other`` gives access to."""
        return self.is_tied or (not other.is_tied and self.items >= other.items)


TIED: Final = Standing(True)
STRANGER: Final = Standing(False)


def _log_notice(kind: str, sentence: str, name: str) -> None:
    _log.log(logging.WARNING if kind == "stranger" else logging.INFO, "%s", sentence)


class Ties:
    """The groups and contents that a site keeps from strangers, and the secrets that give access to them.

    If a person chose the key of the site's first link, ``link`` is that link. ``is_named`` says that a person has named
    the site's group.
    """

    def __init__(
        self, circles: Circles, is_own_cluster: bool = False, is_named: bool = False, link: Invitation | None = None
    ) -> None:
        self.circles, self.is_own_cluster, self.is_named = circles, is_own_cluster, is_named
        self.expires = link.expires if link and not self.trusts_programs else math.inf
        """The time after which knowing the chosen key no longer gives a computer's links access."""
        self.secrets = [stretched(link.key, b"zyre tie")] if link and link.key else []
        self.private: set[str] = set()
        """Groups of pages that only the links of this computer open."""
        self.personal: set[str] = set()
        """Groups that are closed to a stranger, unless it has proven a content that gives it the item ``PAGE``."""
        self.has_files = False
        """Whether the site shares a folder of its owner."""
        self.contents: dict[str, Contents] = {}
        """The contents of each page, by its group. Change this only with the lock of the gateway's state machine."""
        self.on_match: dict[str, Callable[[list[bytes]], None]] = {}
        """A callback for each group. It gets the digests that a stranger has proven, before the stranger gets
        access."""
        self.may_add_names: Callable[[PeerId], bool] = lambda peer: False
        """Returns whether the links of a tied peer may open groups and documents that none of our own links has. Sites
        that programs serve need this, because ``invite`` creates a link at only one of the nodes."""
        self.report: Callable[[str, str, str], None] = _log_notice
        """Called with "partner" or "stranger", a sentence for the host, and the name of that computer."""

    @property
    def trusts_programs(self) -> bool:
        """Whether all nodes of the cluster may use the states, documents and folders of the site."""
        return self.is_own_cluster or self.is_named

    def close(self, group: str, is_private: bool = False) -> None:
        """Close a group to strangers, or with ``is_private`` to the links of all other computers. Call this before the
        group's state, document or shared folder is opened."""
        (self.private if is_private else self.personal).add(group)
        if self.trusts_programs:
            self.circles.leave_open(group)
        else:
            self.circles.limit(group)

    def opens(self, group: str, standing: Standing) -> bool:
        """Whether another computer takes part in a group."""
        return group not in self.private and (group not in self.personal or standing.has(group))

    def proofs(self, challenge: str) -> list[str]:
        """Return the proofs of all secrets and contents."""
        digests = (digest for contents in self.contents.values() for digest in contents)
        return sorted(_proof(secret, challenge) for secret in (*self.secrets, *digests))

    def judge(self, challenge: str, proofs: Collection[str], is_named: bool) -> Standing:
        """Check the ``proofs`` with which a computer has answered ``challenge``, and return how far it is trusted."""
        knows_secret = any(_proof(secret, challenge) in proofs for secret in self.secrets)
        if self.is_own_cluster or (self.is_named and is_named) or knows_secret:
            return TIED
        found: set[tuple[str, str]] = set()
        for group, contents in self.contents.items() if proofs else ():
            matches = [digest for digest in contents if _proof(digest, challenge) in proofs]
            if matches and group in self.on_match:
                self.on_match[group](matches)
            found.update((group, item) for digest in matches for item in contents[digest])
        return Standing(False, frozenset(found))


def _proof(secret: bytes, challenge: str) -> str:
    return blake2b(challenge.encode("utf-8", "replace"), key=secret, digest_size=12).hexdigest()


def has_every_group(node: BaseNode, peer: PeerId) -> bool:
    """Whether a peer is connected, and no certificate limits its groups."""
    record = runtime_of(node).host.ask(lambda machine: machine.directory.by_id.get(peer))
    return record is not None and record.permitted is None


def ties_of(node: BaseNode, is_named: bool = False, link: Invitation | None = None) -> Ties:
    """Return the ties of a new site on a running node; see ``Ties``."""
    with runtime_of(node).host.calling("zyre.web") as driver:
        cluster = driver.machine.cluster
    return Ties(circles_of(node), bool(cluster or node.public_key), is_named, link)
