"""Builds this node's HELLO, the first message to each peer: name, groups, headers, and the address at which that peer
can reach the node."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from zyre.core.admission.views import View, Views
from zyre.core.newest.subscription import SUBSCRIPTIONS_HEADER, format_subscriptions, read_subscriptions
from zyre.core.own_addresses import Locality, is_loopback, without_scope
from zyre.core.peers.peer import PeerRecord
from zyre.core.profile import NodeProfile
from zyre.endpoint import Endpoint
from zyre.support.default_names import without_host
from zyre.wire import zre
from zyre.wire.discovery.envelope import CLUSTER_HEADER
from zyre.wire.extensions import (
    CERTIFICATE_HEADER,
    EXTENSION_HEADER,
    application_headers,
    format_extensions,
    with_version,
)
from zyre.wire.incarnations import INCARNATION_HEADER, format_incarnation
from zyre.wire.security.pairing import PAIRING_HEADER, Claim

__all__ = ["PUBLIC_KEY_HEADER", "OwnHello"]

#: Header with the public key of a secured node, for peers that have not received its beacon. The name is libzyre's.
PUBLIC_KEY_HEADER: Final = "X-PUBLICKEY"


#: Maximum number of remote hosts for which this node stores which of its own addresses they can reach. At the limit,
#: all entries are deleted.
_MAX_ROUTES: Final = 4096

#: Maximum number of cached HELLO messages. A HELLO that replies to a peer repeats the endpoint which that peer has
#: named, so without a limit, peers could fill the memory. At the limit, the cache is cleared.
_MAX_CACHED_HELLOS: Final = 256


class OwnHello:
    """Encodes the HELLO messages of this node, and caches them, because most peers get identical ones."""

    __slots__ = (
        "_certificate",
        "_cluster",
        "_extensions",
        "views",
        "_hellos",
        "_incarnation",
        "_name",
        "_name_for_strangers",
        "_package_version",
        "_common_endpoint",
        "_routes",
        "headers",
        "locality",
        "networks",
        "public_headers",
        "version",
        "_subscriptions",
        "_introduction",
    )

    def __init__(self, profile: NodeProfile, views: Views) -> None:
        self.headers = dict(profile.headers)
        if profile.public_key:
            self.headers[PUBLIC_KEY_HEADER] = profile.public_key
        self.public_headers = application_headers(self.headers)
        """The headers that the applications of peers can see, without those that the protocol uses itself."""
        self.version = 0
        """Incremented at each change of this node's groups or headers."""
        self._subscriptions = ""
        """The program's conflated subscriptions: the messages of which it wants only the newest."""
        self._name = self._name_for_strangers = profile.name
        self._package_version = profile.version
        self._cluster = profile.cluster.name
        self._certificate = profile.certificate
        self._introduction = ""
        self._extensions = profile.extensions
        self.views = views
        self.locality: Locality | None = None
        """This node's addresses; None before it has started."""
        self.networks: set[str] = set()
        """This node's addresses beyond loopback; see ``kept_values``. A move replaces the set, unless it is empty: what
        a program publishes while its computer is still booting belongs to the first network."""
        self._incarnation = profile.incarnation if profile.extensions else 0
        self._common_endpoint: str | None = None
        """This node's endpoint, if all peers can use the same one; otherwise None."""
        self._routes: dict[str, str] = {}
        """For each host outside of the local networks: the address of this node that the host can reach."""
        self._hellos: dict[tuple[View, str, str | None, str], bytes] = {}

    @property
    def certificate(self) -> str:
        return self._certificate

    def move(self, locality: Locality) -> None:
        """Replace this node's addresses after a change of the network."""
        self.locality = locality
        if addresses := {address for address in locality.addresses if not is_loopback(address)}:
            if self.networks:
                self.networks = set()
            self.networks |= addresses
        self._common_endpoint = locality.told_to_all
        self._routes.clear()
        self._hellos.clear()

    def learn_route(self, host: str, address: str) -> None:
        """Learn that peers at ``host`` can reach this node at ``address``."""
        if len(self._routes) >= _MAX_ROUTES:
            self._routes.clear()
        self._routes[host] = address

    def withhold(self, extension: str) -> None:
        """Do not offer an extension from now on."""
        self._extensions -= {extension}
        self._hellos.clear()

    def restrict_name(self) -> None:
        self._name_for_strangers = without_host(self._name)
        self._hellos.clear()

    def set_introduction(self, introduction: str) -> None:
        self._introduction = introduction
        self._hellos.clear()

    def set_subscriptions(self, subscriptions: str) -> None:
        self._subscriptions = subscriptions
        self._hellos.clear()

    def set_header(self, name: str, value: str) -> None:
        self.headers = {**self.headers, name: value}  # a new dict, because other threads read it without a lock
        self.changed()

    def remove_header(self, name: str) -> None:
        self.headers = {other: value for other, value in self.headers.items() if other != name}
        self.changed()

    def rekey(self, public_key: str, certificate: str) -> None:
        self.headers = {**self.headers, PUBLIC_KEY_HEADER: public_key}
        self._certificate = certificate
        self.public_headers = application_headers(self.headers)
        self._hellos.clear()

    def changed(self) -> None:
        """Clear the cached messages, because a group or header has changed."""
        self.version += 1
        self.public_headers = application_headers(self.headers)
        self._hellos.clear()

    def headers_for(self, view: View) -> Mapping[str, str]:
        """The part of ``public_headers`` that the peers of a view may see."""
        return self.views.visible_headers(view, self.public_headers)

    def subscriptions_for(self, view: View) -> str:
        """The conflated subscriptions, without those that name a hidden group."""
        if view.paired:
            return self._subscriptions
        visible = (one for one in read_subscriptions(self._subscriptions) if not self.views.hides(view, one.group))
        return format_subscriptions(visible, len(self._subscriptions))

    def endpoint_for(self, endpoint: Endpoint) -> str:
        """This node's endpoint, with the address that a peer at ``endpoint`` can reach."""
        if endpoint.is_circuit:
            return endpoint.text
        if self._common_endpoint is not None:
            return self._common_endpoint
        assert self.locality is not None, "a HELLO is sent only after the start"
        return self.locality.toward(endpoint, self._routes.get(endpoint.host, ""))

    def address_toward(self, host: str) -> str:
        """The address that this computer has in connections to a host."""
        assert self.locality is not None, "a node has peers only after its start"
        return self.locality.address_toward(Endpoint("tcp", host), self._routes.get(host, ""))

    def is_own(self, endpoint: Endpoint) -> bool:
        """Whether a connection to an endpoint would lead to this node."""
        locality = self.locality
        return (
            locality is not None
            and endpoint.port == locality.beacon_port
            and without_scope(endpoint.host) in locality.own_addresses
        )

    def hello_to(self, record: PeerRecord, *, answer: str | None = None) -> bytes:
        """Encode a HELLO for a peer. If ``answer`` is not None, the HELLO is marked as a reply to the peer's HELLO;
        ``hello`` has the details."""
        return self.hello(record, self.endpoint_for(record.endpoint), answer)

    def hello(self, record: PeerRecord, where: str, answer: str | None = None, dialled: str = "") -> bytes:
        """Encode a HELLO for a peer, which names ``where`` as this node's endpoint.

        If ``answer`` is not None, the HELLO is marked as a reply, which only peers with an incarnation
        understand. ``answer`` then echoes the endpoint that the peer has dialled, or is empty if the peer named none.
        ``dialled`` is the endpoint to which this node's application has requested a connection, for the peer to echo.
        """
        view = self.views.of(record)
        what = view, where, answer, dialled
        hello = self._hellos.get(what)
        if hello is None:
            if len(self._hellos) >= _MAX_CACHED_HELLOS:
                self._hellos.clear()
            hello = self._hellos[what] = self._encode(view, where, answer is not None, answer or dialled)
        return hello

    def _encode(self, view: View, endpoint: str, answer: bool, dialled: str) -> bytes:
        headers = with_version(self.views.visible_headers(view, self.headers), self._package_version)
        if self._extensions:
            headers[EXTENSION_HEADER] = format_extensions(self._extensions)
        if subscriptions := self.subscriptions_for(view):
            headers[SUBSCRIPTIONS_HEADER] = subscriptions
        if self._cluster:
            headers[CLUSTER_HEADER] = self._cluster
        if self._certificate:
            headers[CERTIFICATE_HEADER] = self._certificate
        if self.locality is not None and self.locality.key:
            headers[PAIRING_HEADER] = str(Claim(self.locality.key, self._introduction))
        if self._incarnation:
            headers[INCARNATION_HEADER] = format_incarnation(self._incarnation, answer=answer, dialled=dialled)
        return zre.encode_hello(
            zre.Hello(
                endpoint=endpoint,
                name=self._name if self.views.may_know_hosts(view) else self._name_for_strangers,
                groups=tuple(view.groups),
                status=view.status,
                headers=headers,
            )
        )
