"""Creates the parts that run a new node, from the arguments of ``Node``.

This module imports the protocol code, which takes time. So ``Node`` imports it only when a program creates its first
node, and ``import zyre`` stays fast.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.endpoint import Endpoint
from zyre.engine.direct.watchers import POSSIBLE
from zyre.engine.network.interfaces import Selection
from zyre.engine.node_host import NodeHost
from zyre.engine.pairing.pairings import shared_pairings
from zyre.engine.security.arguments_and_environment import check_key, is_private_by_pairing
from zyre.errors import InvalidConfig
from zyre.support.disk.textfiles import make_folder_of, user_path
from zyre.support.environment import from_environment, warn_of_misspelt_variables
from zyre.version import VERSION

if TYPE_CHECKING:
    from zyre.core.host import Host
    from zyre.core.profile import NodeProfile
    from zyre.engine.discovery.join_addresses import Seed
    from zyre.engine.discovery.known_peers import KnownPeers
    from zyre.engine.security.curve_protection import Protection
    from zyre.engine.storage.durable_messages import SqliteStore
    from zyre.engine.storage.identity_file import KeptIdentity

__all__ = ["JournalOptions", "open_host"]


#: Environment variable with the path of the file that stores the addresses of peers. It applies to nodes that are
#: created without ``remember=``.
REMEMBER_VARIABLE: Final = "ZYRE_REMEMBER"


class JournalOptions(NamedTuple):
    """Options for the journal of a node, a file that records the node's inputs: the path (None for no journal), whether
    to record the contents of messages, and the size limit in bytes.
    """

    path: str | os.PathLike[str] | None
    contents: bool
    limit: int | None


def open_host(
    profile: NodeProfile,
    interface: Selection,
    join: str | Iterable[str] | None,
    journal: JournalOptions,
    protection: Protection | None,
    store: str | os.PathLike[str] | None = None,
    remember: str | os.PathLike[str] | None = None,
    kept_identity: KeptIdentity | None = None,
) -> NodeHost:
    """Create the ``NodeHost`` that runs a node, without starting the node. Raises InvalidConfig, InvalidEndpoint,
    InvalidKey, NoInterface.
    """
    warn_of_misspelt_variables()
    if not POSSIBLE:
        profile = profile._replace(extensions=profile.extensions - {"direct"})
    if profile.extensions:  # a plain 36/ZRE node sends only the headers of its program
        profile = profile._replace(version=VERSION)
    pairings = None
    if protection is None and not (profile.config.endpoint or "").startswith("inproc://"):
        profile = profile._replace(presumes_paired=False)
        pairings = (
            shared_pairings() if profile.extensions or (is_private_by_pairing() and not profile.is_open) else None
        )
    record = None
    if journal.path is not None:
        # imported only here, because most nodes have no journal
        from zyre.engine.storage.journal_file import Recorder

        record = partial(Recorder, _writable(journal.path), profile, contents=journal.contents, limit=journal.limit)
    seeds = _seeds_of(join)
    for seed in seeds:
        if isinstance(seed, Endpoint):
            check_key(protection, seed)
    return NodeHost(
        profile,
        interface,
        record=record,
        protection=protection,
        pairings=pairings,
        join=seeds,
        store=_new_store(store, profile),
        known_peers=_known_peers(remember),
        kept_identity=kept_identity,
    )


def _seeds_of(join: str | Iterable[str] | None) -> tuple[Seed, ...]:
    if join is None and not from_environment("ZYRE_JOIN"):
        return ()
    # imported only here, because most nodes find each other by broadcast
    from zyre.engine.discovery.join_addresses import parse_seeds

    return parse_seeds(join)


def _writable(path: str | os.PathLike[str]) -> str:
    """Expand ``~`` in the path of a file that a node will write, create the file's folder, and return the path. Raises
    InvalidConfig if ``path`` isn't a path, or if the folder can't be created.
    """
    try:
        full = user_path(path)
        make_folder_of(full)
    except TypeError:
        raise InvalidConfig(f"the path of a file is a str or a Path, not {type(path).__name__}") from None
    except OSError as error:
        raise InvalidConfig(f"the folder of {full} cannot be created: {error.strerror}") from None
    return full


def _known_peers(path: str | os.PathLike[str] | None) -> Callable[[Host], KnownPeers] | None:
    """Return a function that creates the KnownPeers object for a node. It uses the file ``path`` or, if that is None,
    the file that ZYRE_REMEMBER names. Returns None if there is neither. Raises InvalidConfig.
    """
    if path is None:
        path = from_environment(REMEMBER_VARIABLE)
    if not isinstance(path, (str, os.PathLike)) or isinstance(os.fspath(path), bytes):
        raise InvalidConfig(f"remember is the path of a file, not {type(path).__name__}")
    if not os.fspath(path):
        return None
    # imported only here, because most nodes do not store the addresses of peers
    from pathlib import Path

    from zyre.engine.discovery.known_peers import KnownPeers

    full = Path(user_path(path)).absolute()  # the program may change its folder later
    try:
        make_folder_of(full)
    except OSError:
        # Ignore the error, because the node also works without stored addresses. It reports the problem later, when it
        # fails to write the file.
        pass
    return partial(KnownPeers, full)


def _new_store(path: str | os.PathLike[str] | None, profile: NodeProfile) -> SqliteStore | None:
    """Create the store for durable messages, in the file ``path``. If ``path`` is None, return None, or raise
    InvalidConfig if the node's settings need a store.
    """
    config = profile.config
    if path is None:
        if "durable" in (config.mode, *config.group_modes.values()):
            raise InvalidConfig(
                "the mode 'durable' of NodeConfig needs a file: make the node with store=, as Node(store='billing.db')"
            )
        return None
    # imported only here, because it loads SQLite, and most nodes have no store
    from zyre.engine.storage.durable_messages import SqliteStore

    return SqliteStore(_writable(path), profile.identity)
