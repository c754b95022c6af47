"""Corrects the address in a HELLO if this node cannot use it, and recognises addresses outside of the permitted
networks."""

from __future__ import annotations

from zyre.core.admission.hello import HelloFields
from zyre.core.own_addresses import Locality, is_address, is_link_local, is_loopback, without_scope
from zyre.endpoint import Endpoint
from zyre.support.light.dataclasses import replace

__all__ = ["is_too_far", "reachable_endpoint"]


def reachable_endpoint(hello_fields: HelloFields, heard_from: str, locality: Locality | None) -> Endpoint | None:
    """The endpoint at which this node can reach the sender of a HELLO; None if there is none.

    If the HELLO has a host that is only valid on the sender's computer, use the address ``heard_from`` instead, from
    which the HELLO has come. NetMQ.Zyre sends 0.0.0.0; libzyre sends its host name, ``(null)``, or a link-local
    address. Peers of this package send a host name only if their application has set one.

    libzyre in IPv6 mode listens only at its link-local address, but it also answers IPv4 beacons. Then the address in
    its HELLO is right, and lacks only the interface name.
    """
    endpoint = hello_fields.endpoint
    if not endpoint.is_tcp:
        return endpoint
    is_useless = endpoint.any_host or is_link_local(endpoint.host)
    is_doubtful = not is_address(endpoint.host) and hello_fields.extensions is None
    if is_loopback(endpoint.host) and not is_loopback(heard_from):
        is_doubtful = locality is not None and heard_from not in locality.own_addresses
    if not heard_from or not (is_useless or is_doubtful):
        return None if is_useless else endpoint
    if is_link_local(endpoint.host) and not is_link_local(heard_from) and locality is not None:
        name = locality.ipv6_interface_toward(heard_from)
        host = f"{without_scope(endpoint.host)}%{name}" if name else heard_from
        return replace(endpoint, host=host)
    return replace(endpoint, host=heard_from)


def is_too_far(endpoint: Endpoint, source: str, locality: Locality) -> bool:
    """Whether a HELLO names an address outside of the networks that this node accepts, or comes from such an
    address."""
    if not endpoint.is_tcp:
        return False
    return not locality.admits(endpoint.host) or (source != "" and not locality.admits(source))
