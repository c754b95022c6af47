"""Identity and settings of a node, checked before the node starts."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from zyre.config import (
    DISCOVERY_PORT,
    OPEN,
    PRIVATE,
    SAME_UUID,
    ClusterConfig,
    NodeConfig,
    chosen_cluster,
    chosen_extensions,
    chosen_relay,
    chosen_scope,
    require_hello_fits,
    size_in_hello,
)
from zyre.errors import InvalidConfig
from zyre.identity import PeerId
from zyre.valid_names import check_collection, check_group, check_headers, check_name

__all__ = ["NodeProfile"]


class NodeProfile(NamedTuple):
    """All settings with which a node is created."""

    identity: PeerId
    name: str
    headers: Mapping[str, str]
    groups: tuple[str, ...]
    cluster: ClusterConfig
    config: NodeConfig
    extensions: frozenset[str]
    """The base set, with the options and notices of this node; empty for a plain 36/ZRE node."""
    public_key: str = ""
    """The node's CURVE public key as text (Z85); empty if the node does not use encryption."""
    certificate: str = ""
    """The part of the node's certificate that its HELLO messages contain."""
    incarnation: int = 0
    """Number of this process of the node, which increases with each restart. If it is 0, HELLO messages do not contain
    it."""
    proven: bool = False
    """Whether received messages include the CURVE key with which their sender has encrypted them."""
    version: str = ""
    """The version of this package that the node announces to its peers. It is empty for a plain 36/ZRE node. It is
    also empty in simulations, so that the result of a seed does not change with each release."""
    presumes_paired: bool = True
    """Whether a peer counts as paired without a key from the list of pairings. That is so if nobody else can become a
    peer: in a secured cluster, within one process, and in the simulator."""
    is_open: bool = False
    """Whether the node serves and chooses strangers like paired peers."""

    @classmethod
    def make(
        cls,
        identity: PeerId,
        name: str | None = None,
        *,
        port: int = DISCOVERY_PORT,
        cluster: str | None = None,
        scope: str | None = None,
        relay: bool | None = None,
        headers: Mapping[str, str] | None = None,
        groups: Iterable[str] = (),
        extensions: Iterable[str] | None = None,
        config: NodeConfig | None = None,
        public_key: str = "",
        incarnation: int = 0,
        proven: bool = False,
        durable: bool = False,
        private: bool = False,
        same_uuid: bool = False,
        is_open: bool = False,
    ) -> NodeProfile:
        """Check the arguments of an application and create the settings. ``durable`` tells whether the node can store
        messages on disk. With ``private``, other nodes can read the node's counters, but no text such as its log.
        ``same_uuid`` tells whether the node has the same identity after a restart.
        Raises InvalidName, InvalidConfig."""
        config = NodeConfig() if config is None else config
        if not isinstance(config, NodeConfig):
            raise InvalidConfig(f"config is a zyre.NodeConfig, not {type(config).__name__}")
        config = chosen_relay(relay, chosen_scope(scope, config))
        checked_headers = check_headers(headers or {}, config.limits.header_value)
        checked_groups = tuple(dict.fromkeys(check_group(group) for group in check_collection("groups", groups)))
        require_hello_fits(len(checked_groups), size_in_hello(checked_groups), checked_headers, config.limits)
        offered = chosen_extensions(extensions) - (frozenset() if durable else {"durable"})
        if config.limits.peers <= config.limits.mesh:
            offered -= {"roster"}
        if config.relay is False:
            offered -= {"circuits"}
        if offered:
            # These facts are announced in the list of extensions, so a plain 36/ZRE node omits them.
            notices = (PRIVATE, private), (SAME_UUID, same_uuid), (OPEN, is_open)
            offered |= {name for name, applies in notices if applies}
        return cls(
            identity=identity,
            name=identity.short if name is None else check_name(name),
            headers=checked_headers,
            groups=checked_groups,
            cluster=ClusterConfig(port, chosen_cluster(cluster)),
            config=config,
            extensions=offered,
            public_key=public_key,
            incarnation=incarnation,
            proven=proven,
            is_open=is_open,
        )
