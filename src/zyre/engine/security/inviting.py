"""Lets a new computer become a member of a secured cluster, if its user knows the code. This runs on the computer of
the authority, which signs the members' keys.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from zyre.engine.security.authority import DAYS, Authority
from zyre.engine.security.enrolment import Channel, EnrolmentFailed
from zyre.engine.security.open_invitation import OpenInvitation
from zyre.errors import InvalidConfig, InvalidKey
from zyre.security.certificate import Certificate
from zyre.security.credential import NAME, SIGNING_KEY
from zyre.security.keys import encode_key

__all__ = ["Invitation"]


class Invitation(OpenInvitation[Certificate]):
    """An invitation for one new member. Raises InvalidConfig if an optional library is missing.

    ``name`` is the name of the new member; by default, the member chooses it. ``metadata`` are the member's
    permissions. If ``numbers_names`` is true and the name is taken, a number is appended to it.
    """

    def __init__(
        self,
        authority: Authority,
        *,
        name: str | None = None,
        days: float = DAYS,
        renew: bool = False,
        metadata: Mapping[str, str] | None = None,
        numbers_names: bool = False,
    ) -> None:
        super().__init__()
        self.unconfirmed: Certificate | None = None
        """The certificate that was sent, until the new member has stored it."""
        self._numbers_names = numbers_names
        self._authority = authority
        self._name = name
        self._days = days
        self._renew = renew
        self._metadata = dict(metadata or {})

    async def _serve(self, channel: Channel, request: dict[str, Any]) -> None:
        try:
            revoked = self._authority.revoked
            certificate = self.unconfirmed = self._issue(request)
        except (InvalidConfig, InvalidKey) as error:
            self._taken = False
            await channel.send({"refused": str(error)})
            return
        except OSError as error:
            self._end(error)
            await channel.send({"refused": f"the authority cannot store a certificate: {error.strerror}"})
            return
        answer = {
            "cluster": self._authority.cluster,
            "authority": encode_key(self._authority.public.octets),
            "metadata": dict(certificate.metadata),
            "revoked": revoked.pack().hex() if revoked.version else "",
        }
        renew = "if 'zyre enroll' has failed there, invite it again with --renew, because this name has a certificate"
        remedy = "try again" if self._numbers_names else renew
        outcome: Certificate | EnrolmentFailed = EnrolmentFailed(
            f"the other machine has not confirmed that it is now the member {certificate.metadata[NAME]!r}: {remedy}"
        )
        try:
            await channel.send(answer)
            await channel.receive()
            outcome, self.unconfirmed = certificate, None
            await channel.send({"done": True})
        finally:
            self._end(outcome)

    def _issue(self, request: dict[str, Any]) -> Certificate:
        name, key, signing_key = (request.get(item) for item in (NAME, "key", SIGNING_KEY))
        if not (isinstance(name, str) and isinstance(key, str) and isinstance(signing_key, str)):
            raise InvalidConfig("this code makes a computer a member of a cluster: give it to 'zyre enroll'")
        name = self._name or name
        if self._numbers_names:
            name = self._authority.free_name(name)
        asked = Certificate(key, None, {NAME: name, SIGNING_KEY: signing_key})
        return self._authority.issue(asked, days=self._days, renew=self._renew, **self._metadata)
