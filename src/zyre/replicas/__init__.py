"""A dataclass that is the same on several computers, which run its methods in one order. See ``node.replica``."""

from zyre.replicas.outcomes import ReplicaError
from zyre.replicas.proxies import AsyncReplica, Replicated

__all__ = ["AsyncReplica", "ReplicaError", "Replicated"]
