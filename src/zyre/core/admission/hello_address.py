"""Corrects the address in a HELLO if this node cannot use it, and recognises addresses outside of the permitted
networks."""

from __future__ import annotations

from dataclasses import replace

from zyre.core.admission.hello import HelloFields
from zyre.core.own_addresses import Locality, is_address, is_link_local, is_loopback, without_scope
from zyre.endpoint import Endpoint

__all__ = ["is_too_far", "reachable_endpoint"]


def reachable_endpoint(hello_fields: HelloFields, source: str, locality: Locality | None) -> Endpoint | None:
    """Return the endpoint at which this node can reach the sender of a HELLO, or None if there is none.

    Some implementations name a host that is valid only on their own computer: NetMQ.Zyre sends 0.0.0.0, and libzyre
    sends its host name, ``(null)``, or a link-local address. Such a host is replaced by ``source``, the address from
    which the HELLO came. Host names from nodes of this package are kept, because they send one only if their
    application has set it.

    libzyre in IPv6 mode is a special case. It listens only at its link-local address, but also replies to IPv4 beacons.
    The address in its HELLO is then correct, and only the interface name has to be added.
    """
    endpoint = hello_fields.endpoint
    if not endpoint.is_tcp:
        return endpoint
    is_useless = endpoint.any_host or is_link_local(endpoint.host)
    is_doubtful = not is_address(endpoint.host) and not hello_fields.protocol
    if is_loopback(endpoint.host) and not is_loopback(source):
        is_doubtful = locality is not None and source not in locality.own_addresses
    if not source or not (is_useless or is_doubtful):
        return None if is_useless else endpoint
    if is_link_local(endpoint.host) and not is_link_local(source) and locality is not None:
        name = locality.ipv6_interface_toward(source)
        host = f"{without_scope(endpoint.host)}%{name}" if name else source
        return replace(endpoint, host=host)
    return replace(endpoint, host=source)


def is_too_far(endpoint: Endpoint, source: str, locality: Locality) -> bool:
    """Whether a HELLO names an address outside of the networks that this node accepts, or comes from such an
    address."""
    if not endpoint.is_tcp:
        return False
    return not locality.admits(endpoint.host) or (source != "" and not locality.admits(source))
