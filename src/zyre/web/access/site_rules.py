"""What a site shares with the other nodes that serve it. These nodes are all paired with this one, unless it is open:
the gateways' protocol is told of no other peers."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Final

from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.services.circles import Circles
from zyre.services.runtime import runtime_of
from zyre.web.access.collection import Collection

__all__ = ["SiteRules", "has_every_group"]

_NONE: Final = Collection()

_log = logging.getLogger("zyre")


def _log_notice(kind: str, sentence: str, name: str) -> None:
    _log.info("%s", sentence)


@dataclass(slots=True)
class SiteRules:
    """The limits on what the links of other computers open here."""

    circles: Circles = field(default_factory=Circles)
    report: Callable[[str, str, str], None] = _log_notice
    """Called with the type of a notice, a sentence for the host, and the name of the computer or page that it is
    about."""
    may_add_names: Callable[[PeerId], bool] = lambda peer: False
    """Returns whether the links of a peer may open groups and documents that none of our own links has. Sites that
    programs serve need this, because ``invite`` creates a link at only one of the nodes."""
    private: set[str] = field(default_factory=set)
    """Groups of pages that only the links of this computer open."""
    collections: dict[str, Collection] = field(default_factory=dict)
    """The folders, files and questions that pages show, by the group of their page."""

    def closed_to(self, collections: Mapping[str, Collection]) -> set[str]:
        """Return the groups that the links of a site with these collections do not open."""
        apart = {group for group, own in self.collections.items() if not own.overlaps(collections.get(group, _NONE))}
        return self.private | apart


def has_every_group(node: BaseNode, peer: PeerId) -> bool:
    """Whether a peer is connected and paired, and no certificate limits its groups."""
    record = runtime_of(node).host.ask(lambda machine: machine.directory.by_id.get(peer))
    return record is not None and record.paired and record.permitted is None
