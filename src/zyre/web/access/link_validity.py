"""The one place that decides whether a link is valid, and which rights it has now.

Connections and URL tokens never store rights, because a link can expire or change. They store a ``Grant``, which only
names the link, and look its rights up at each use.
"""

from __future__ import annotations

import hmac
import secrets
from collections.abc import Iterable
from dataclasses import replace
from typing import Final, NamedTuple
from urllib.parse import unquote

from zyre.web.access.invitation import HIDDEN, Invitation, drop_expired, link_id, plain_key, steady_time
from zyre.web.access.link_history import LinkHistory
from zyre.web.access.own_limits import within_own
from zyre.web.access.received_links import Right
from zyre.web.access.served_site import ServedSite
from zyre.web.access.site_rules import SiteRules
from zyre.web.digest import digest_of

__all__ = ["Access", "Grant", "Holder", "NotAdmitted"]

#: Number of invitations at which the expired ones are removed. Until then they stay, so that a page can be told that
#: its link has expired, and not merely that it is invalid.
_INVITATION_CLEANUP_THRESHOLD: Final = 1000
#: Characters in each half of a URL token. The first half identifies the grant, and the second is a signature that binds
#: the token to one purpose, such as uploads.
_TOKEN_HALF_CHARS: Final = 20
_INVALID: Final = "This link is not valid. Scan the code again."


class NotAdmitted(Exception):
    """Raised if a link does not permit an action. The message is a sentence for the user, and ``code`` identifies the
    reason for the page's script."""

    def __init__(self, text: str, *, code: str = "not-admitted") -> None:
        super().__init__(text)
        self.code = code


class Grant(NamedTuple):
    """A reference to a link that a client has presented.

    ``name`` is the key if this computer has made the link (``is_own``), and otherwise the link's pass or id. If the
    link was presented to a page with a program, ``group`` is the group of that page.
    """

    name: str
    is_own: bool
    group: str = ""


class Holder(NamedTuple):
    """The user of a link: the uuid of a guest, and the cookie of its browser. Each is empty if it is unknown."""

    uuid: str = ""
    browser: str = ""


class Access:
    """Checks the links of a site: those made here (``invitations``, by key), and those received from other
    computers."""

    def __init__(self, invitations: Iterable[Invitation]) -> None:
        self.invitations = {invitation.key: invitation for invitation in invitations}
        self._pasted = {plain_key(key): key for key in self.invitations if plain_key(key) != key}
        """The keys of ``invitations`` that differ from their plain form, by that form."""
        self.site = ServedSite("", (), self.invitations, SiteRules(), LinkHistory())
        self.has_tickets = any(invitation.once for invitation in self.invitations.values())
        """Whether there are links that work once."""
        self._holders: dict[str, Holder] = {}
        """For each single-use link, the client that has used it first."""
        self._secret = secrets.token_bytes(16)
        self._grants: dict[str, Grant] = {}

    def add(self, invitation: Invitation) -> None:
        """Accept the key of an invitation from now on, with these rights. Any thread may call this."""
        if len(self.invitations) >= _INVITATION_CLEANUP_THRESHOLD:
            drop_expired(self.invitations)
            for key in tuple(self._holders):
                if key not in self.invitations:
                    self._holders.pop(key, None)
        self.has_tickets |= invitation.once
        if (plain := plain_key(invitation.key)) != invitation.key:
            self._pasted[plain] = invitation.key
        self.invitations[invitation.key] = invitation

    def set_groups(self, groups: frozenset[str]) -> None:
        """Let the links to a site of one file include the groups that the file names now."""
        for key, invitation in tuple(self.invitations.items()):
            if invitation.main:
                self.invitations[key] = replace(invitation, groups=groups | invitation.fixed_groups | {invitation.main})

    def set_app_groups(self, groups: tuple[str, ...]) -> None:
        """Update the links that take their groups from an app, after the app was built again. ``groups`` begins with
        the main group."""
        for key, invitation in tuple(self.invitations.items()):
            if invitation.main and groups:
                fixed = invitation.fixed_groups
                main = invitation.main if invitation.main in fixed else groups[0]
                self.invitations[key] = replace(invitation, groups=fixed.union(groups), main=main)

    def admit(self, key: str, holder: Holder, group: str = "") -> Grant:
        """Return the grant for the key in a link. Raises NotAdmitted."""
        key = key if key in self.invitations else unquote(key)  # browsers encode umlauts as %...
        if key not in self.invitations and (key := plain_key(key)) not in self.invitations:
            key = self._pasted.get(key, key)
        is_own, received = key in self.invitations, self.site.received.rights
        if not is_own and (not received or key.startswith(HIDDEN) or plain_key(key) in self.site.history.ended_keys):
            raise NotAdmitted(_INVALID, code="link-invalid")
        grant = Grant(key if is_own or key in received else link_id(key), is_own, group)
        self.check(grant, holder)
        return grant

    def check(self, grant: Grant, holder: Holder) -> Right:
        """Like ``right``, but also raises NotAdmitted if the link is for a single use and another client has used
        it."""
        right, first = self.right(grant), self._holders.get(grant.name)
        if first is None or first is holder or not right.invitation.once:
            return right
        is_same = first.uuid == holder.uuid if first.uuid and holder.uuid else first.browser == holder.browser != ""
        if not is_same:
            raise NotAdmitted("This link works once, and was used already. Ask for a new one.", code="link-used")
        return right

    def use(self, grant: Grant, holder: Holder) -> None:
        """If the link is for a single use, bind it to ``holder``, unless it has a holder already. Raises
        NotAdmitted."""
        if self.check(grant, holder).invitation.once:
            first = self._holders.setdefault(grant.name, holder)
            if holder.uuid:
                self._holders[grant.name] = Holder(holder.uuid, holder.browser or first.browser)

    def right(self, grant: Grant, now: float | None = None) -> Right:
        """Return the rights that a grant's link has now. ``now`` is a time from ``steady_time``. Raises NotAdmitted."""
        if grant.is_own:
            right = None if (own := self.invitations.get(grant.name)) is None else Right(own)
        else:
            right = (received := self.site.received.rights.get(grant.name)) and self._within_own(received)
        if right is None:
            raise NotAdmitted(_INVALID, code="link-invalid")
        if (steady_time() if now is None else now) >= right.invitation.expires:
            raise NotAdmitted("This link has expired. Ask for a new one.", code="link-expired")
        if grant.group and not right.invitation.permits(grant.group):
            raise NotAdmitted(
                "This link does not open this page. Scan the code on the computer that serves it.", code="other-page"
            )
        return right

    def _within_own(self, right: Right) -> Right:
        keeps_names = right.offer is not None and right.offer.sender.may_add_names
        limited = within_own(right.invitation, tuple(self.invitations.values()), steady_time(), keeps_names)
        return right._replace(invitation=limited)

    def token(self, grant: Grant, purpose: str) -> str:
        """Return a token for URLs that stands for a grant, without revealing the link's key."""
        if len(self._grants) >= _INVITATION_CLEANUP_THRESHOLD + 2 * len(self.invitations):
            known = {*self.invitations, *self.site.received.rights}
            self._grants = {name: one for name, one in self._grants.items() if one.name in known}
        self._grants[name := self._sign(repr(grant))] = grant
        return name + self._sign(name, purpose)

    def grant_of(self, token: str, purpose: str) -> Grant:
        """Return the grant that a URL token stands for, if the token was made for ``purpose``. Raises NotAdmitted."""
        name, proof = token[:_TOKEN_HALF_CHARS], token[_TOKEN_HALF_CHARS:]
        if name not in self._grants or not (proof.isascii() and hmac.compare_digest(proof, self._sign(name, purpose))):
            raise NotAdmitted("The host has started again. Try once more.", code="host-restarted")
        return self._grants[name]

    def _sign(self, *parts: str) -> str:
        return digest_of(self._secret, *parts).hex()[:_TOKEN_HALF_CHARS]
