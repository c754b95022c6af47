"""Limits a link from another computer, so that it opens no more here than this computer's own links do.

There is one exception. On a site that ``serve`` has started, a link from a paired computer keeps its additional groups
and documents, unless that computer's certificate limits its groups.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Final

from zyre.web.access.invitation import EVERY_DOCUMENT, EVERY_FUNCTION, EVERY_GROUP, Invitation, Rights

__all__ = ["within_own"]

_RANK: Final = ("nothing", "own", "all").index


def within_own(link: Invitation, invitations: Collection[Invitation], now: float, keeps_names: bool) -> Invitation:
    """Return ``link`` reduced to the groups, documents, functions and rights that this computer's ``invitations``
    have.

    With ``keeps_names``, the link keeps all its groups and documents, and only its rights are reduced. Private
    invitations, such as the host's, count only if ``link`` is private, too.
    """
    own = [one for one in invitations if not one.once and (link.is_private or not one.is_private)]
    # If all our own links have expired, compare with the expired ones: pages of other computers may still fail over to
    # this one.
    own = [one for one in own if one.expires > now] or own
    groups = _common(link.groups, (one.groups for one in own), EVERY_GROUP)
    documents = _common(link.documents, (one.documents for one in own), EVERY_DOCUMENT)
    link = replace(link, functions=_common(link.functions, (one.functions for one in own), EVERY_FUNCTION))
    if keeps_names:
        groups, documents = groups | link.groups, documents | link.documents
    rights = {group: min(link.rights_in(group), _most_in(group, own), key=_RANK) for group in groups}
    general = min(link.rights, _most(one.rights for one in own), *rights.values(), key=_RANK)
    # ``read_only`` applies to a whole link. So if one of its groups or documents is read-only here, all are.
    read_only = general == "nothing" or not all(_is_editable(name, own) for name in documents)
    only_own = general == "own"
    free = frozenset(group for group in groups if only_own and rights[group] == "all")
    return replace(link, groups=groups, documents=documents, read_only=read_only, only_own=only_own, open_groups=free)


def _common(wanted: frozenset[str], own: Iterable[frozenset[str]], every: str) -> frozenset[str]:
    allowed = frozenset[str]().union(*own)
    return frozenset(name for name in wanted | allowed if {name, every} & wanted and {name, every} & allowed)


def _most(rights: Iterable[Rights]) -> Rights:
    return max(rights, key=_RANK, default="nothing")


def _most_in(group: str, own: list[Invitation]) -> Rights:
    return _most(one.rights_in(group) for one in [one for one in own if one.permits(group)] or own)


def _is_editable(document: str, own: list[Invitation]) -> bool:
    return not all(one.read_only for one in [one for one in own if one.permits_document(document)] or own)
