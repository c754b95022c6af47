"""``node.files``: offers files to peers, and accepts theirs."""

from __future__ import annotations

import inspect
import json
import logging
import os
import secrets
import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, TypeAlias

from zyre.config import require_positive
from zyre.errors import CallError, InvalidConfig, NodeStopped, UsageError
from zyre.files.admission import only_for_paired
from zyre.files.choosing import choose_receivers
from zyre.files.data_connection import DataServer
from zyre.files.incoming import Incoming
from zyre.files.link.compression import Compressor
from zyre.files.outgoing import Outgoing
from zyre.files.own_node import OwnNode
from zyre.files.source import MAX_READ_BYTES, Source
from zyre.files.undecided import UndecidedOffers
from zyre.files.values import RECEIVES_NO_FILES, Begun, Offer
from zyre.files.wire import ENDED, SERVICE, Message, decode
from zyre.identity import PeerId
from zyre.services.ending import PEER_TIMEOUT, End, Rest, Steps, Work
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.services.trust import pairing_advice, require_flag
from zyre.support.default_names import without_host
from zyre.support.disk.drives import DriveFolder
from zyre.support.disk.textfiles import user_path
from zyre.support.refusal_log import RefusalLog
from zyre.support.signals import ShieldedLock

if TYPE_CHECKING:
    from zyre.requests.values import Request

__all__ = ["Accept", "FileNode", "Files", "Inbox", "ServedFolder"]

#: Decides which offers of admitted senders are accepted. ``"always"`` accepts all. So does ``"members"``, which cannot
#: be opened. A function gets an Offer, and returns whether to accept it. With None, offers wait for ``accept_offer``.
Accept: TypeAlias = str | Callable[[Offer], bool] | None

#: Maximum number of offers that wait for the program's answer, in total and from one peer. Otherwise a peer could fill
#: the memory with offers.
_MAX_PENDING_OFFERS: Final = 256
_MAX_PENDING_OFFERS_PER_PEER: Final = 16
#: An offer can arrive after the node has started, but before its program has called ``receive``. During this many
#: seconds after the start, such an offer waits for the call. After that, it is refused.
_INBOX_TIMEOUT: Final = 1.0
#: After a transfer to a group has finished, a receiver keeps serving its pieces to the other receivers. This is the
#: maximum number of finished transfers that it keeps for that purpose.
_MAX_SEEDED_TRANSFERS: Final = 16
#: Number of ended outgoing transfers that are remembered, so that a receiver that was disconnected can learn why its
#: transfer has ended.
_MAX_ENDED_TRANSFERS: Final = 16
#: Seconds for which an ending node waits for a receiver that fetches nothing. A person may have to accept the offer.
_STALL_TIMEOUT: Final = 30.0

_log = logging.getLogger("zyre")


class ServedFolder(NamedTuple):
    """A shared folder, whose contents travel in the same requests as those of transfers."""

    includes: Callable[[PeerId], bool]
    serve: Callable[[PeerId, Message], tuple[bytes, ...]]


class Inbox(Begun[Incoming]):
    """A folder that receives files. Iterating over it yields each transfer when it begins, until the node stops. Raises
    NodeNotStarted before the start."""

    def __init__(
        self,
        own_node: OwnNode,
        folder: Path,
        accept: Accept,
        most_bytes: int | None = None,
        keep_free: int | None = None,
        is_open: bool = False,
    ) -> None:
        super().__init__()
        self._own_node = own_node
        self.folder = folder
        self.drive = DriveFolder(folder)
        self.accept = accept
        self.most_bytes = most_bytes
        self.keep_free = keep_free
        self.is_open = is_open

    def _take(self, waker: Callable[[], object]) -> Incoming | None:
        self._own_node.require_start("files.receive")
        return super()._take(waker)


class Files:
    """File transfers of one node: see ``node.files``. Its methods may be called from any thread."""

    def __init__(self, node: ServiceNode) -> None:
        self._guard = ShieldedLock()
        self._outgoing: dict[str, Outgoing] = {}
        self._incoming: list[Incoming] = []
        self._offers: dict[str, Offer] = {}
        self._cancelled: deque[str] = deque(maxlen=_MAX_PENDING_OFFERS)
        """Transfers that their senders have cancelled while the offers waited for the answer."""
        self._inbox: Inbox | None = None
        self._has_inbox = threading.Event()
        self._began = time.monotonic()
        self._is_over = False
        self.own_node = OwnNode(node, self._end)
        """The interface of this service to its node. Shared folders use it, too."""
        self.folders: dict[str, ServedFolder] = {}
        """The shared folders, by the names of their groups."""
        self._undecided = UndecidedOffers(self.own_node)
        self._refusals = RefusalLog()
        self._compressor = Compressor()
        self._data_server = DataServer(self.own_node, self._answer)
        self._answers = {
            "open": self._open_connection,
            "have": self._list_pieces,
            "relay": self._relay,
        }
        self.own_node.serve(self._serve)
        self._runtime = runtime_of(node)
        self._awaited: dict[Outgoing, None] = {}
        """The transfers for which the end of the node has waited. The program cannot notice if they fail."""
        self._runtime.last_messages.add_work(Work.TRANSFERS, self._rest_to_send)
        self._runtime.last_messages.add_work(Work.TRANSFERS, self._rest_to_receive)

    def _rest_to_send(self, end: End) -> Steps:
        with self._guard:
            self._awaited |= {one: None for one in self._outgoing.values() if not one.ended}
        awaited = list(self._awaited)
        while what := "; ".join(filter(None, (one.describe_rest() for one in awaited))):
            is_over = all(one.ended for one in awaited)
            yield Rest(what, [one.activity for one in awaited], 0.0 if is_over else _STALL_TIMEOUT)

    def _rest_to_receive(self, end: End) -> Steps:
        """Wait for the files that are arriving. If they stall, it is their sender that fails."""
        awaited = list(self._incoming) if end.is_orderly and not end.is_closing else []
        while running := [now for one in awaited if (now := one.progress).state == "running"]:
            yield Rest("", [now.bytes for now in running], PEER_TIMEOUT)

    def _end(self) -> None:
        """End all transfers, because the node was stopped, so that programs do not wait for them any more."""
        self._is_over = True
        self._undecided.end()
        if self._inbox is not None:
            self._inbox.end()
        for outgoing in list(self._outgoing.values()):
            outgoing.give_up()
        self._data_server.close()
        for incoming in list(self._incoming):
            incoming.close_connections()

    # -- sending --------------------------------------------------------------------------------------------------

    def send(self, target: object, *paths: str | os.PathLike[str], links: bool = False, open: bool = False) -> Outgoing:
        """Offer files and folders to a peer, or to all members of a group. Returns at once; the files are read when a
        receiver asks for them.

            transfer = node.files.send("LAB", "image.iso", "drivers/")
            for progress in transfer:
                print(f"{progress.percent:.0f} %")
            print(transfer.results)

        Only paired computers get the files, unless ``open`` is set. With ``links``, symbolic links are sent as links,
        if their target is in the same folder. Raises InvalidPeer if ``target`` is neither such a peer nor a group with
        one, UsageError if it is a guest, which cannot receive files, and InvalidConfig for a path that cannot be read.
        """
        require_flag(open)
        receivers, group = choose_receivers(self.own_node, target, open)
        source = Source(paths, links=links)
        transfer = secrets.token_hex(16)
        self._runtime.calls.needed_to_end.add(SERVICE)
        # ``Outgoing`` sends its offers at once. The lock keeps a fast receiver's first request waiting until the
        # transfer is in the table; otherwise the reply would be that there is no such transfer.
        with self._guard:
            for one in [one for one in self._outgoing.values() if one.ended][:-_MAX_ENDED_TRANSFERS]:
                del self._outgoing[one.transfer]
            outgoing = self._outgoing[transfer] = Outgoing(self.own_node, source, transfer, receivers, group)
        return outgoing

    # -- receiving ------------------------------------------------------------------------------------------------

    def receive(
        self,
        folder: str | os.PathLike[str],
        accept: Accept = None,
        *,
        most_bytes: int | None = None,
        keep_free: int | None = None,
        open: bool = False,
    ) -> Inbox:
        """Receive files into a folder. Nothing is written before an offer is accepted, and nothing is overwritten.

        Only paired computers can make offers, unless ``open`` is set. ``accept`` is ``"always"``, or a function that
        gets an Offer and returns whether to accept it. Without it, offers wait in ``offers`` for ``accept_offer`` or
        ``refuse``; if the program does not look there, it gets a warning, and so does the sender.

        Offers of more than ``most_bytes`` are refused. While less than ``keep_free`` bytes would stay free on the disk,
        transfers wait (default: 1 %, at least 100 MiB). A second call replaces the folder. Raises InvalidConfig.
        """
        if not (accept is None or accept in ("always", "members") or callable(accept)):
            raise InvalidConfig(f"accept is 'always', 'members', or a function that gets an Offer, not {accept!r}")
        if inspect.iscoroutinefunction(accept) or inspect.iscoroutinefunction(type(accept).__call__):
            raise InvalidConfig(
                "accept= needs a plain function; without it, a task can answer the offers in node.files.offers with "
                "accept_offer() and refuse()"
            )
        require_flag(open)
        if accept == "members" and (open or self.own_node.is_open) and not self.own_node.is_secured:
            raise InvalidConfig("accept='members' means paired computers, but open=True admits all: use 'always'")
        for name, limit in (("most_bytes", most_bytes), ("keep_free", keep_free)):
            if limit:
                require_positive(name, limit)
        path = Path(user_path(folder)).absolute()
        try:
            DriveFolder(path).make()
        except FileExistsError:
            raise InvalidConfig(f"files cannot be received into {path}, because it is a file") from None
        except OSError as error:
            raise InvalidConfig(f"files cannot be received into {path}: {error.strerror}") from None
        if not os.access(path, os.W_OK | os.X_OK):
            raise InvalidConfig(f"files cannot be received into {path}, because it is not writable")
        former, self._inbox = self._inbox, Inbox(self.own_node, path, accept, most_bytes, keep_free, open)
        self._has_inbox.set()
        if former is not None:
            former.end()
        if self._is_over:
            self._inbox.end()
        if accept is not None or (former is not None and former.is_open):
            for offer in self._undecided.take_all():
                self.own_node.spawn(partial(self._decide, offer))
        return self._inbox

    @property
    def offers(self) -> tuple[Offer, ...]:
        """Offers that wait for ``accept_offer`` or ``refuse``."""
        self._undecided.note_offers_read()
        return tuple(self._offers.values())

    def accept_offer(self, offer: Offer, folder: str | os.PathLike[str] | None = None) -> Incoming:
        """Receive the files of an offer, into the folder of ``receive`` or another one. If the offer was accepted
        already, return its transfer."""
        inbox = self._inbox if folder is None else Inbox(self.own_node, Path(user_path(folder)).absolute(), None)
        if inbox is None:
            raise UsageError("say where to: accept_offer(offer, folder), or call receive(folder) first")
        self._undecided.remove(offer.transfer)
        with self._guard:
            if self._offers.pop(offer.transfer, None) is None:
                for one in reversed(self._incoming):
                    if one.offer == offer and one.folder == inbox.folder:
                        return one
            former = [one for one in self._incoming if one.may_write_the_files_of(offer) and not one.ended]
            over = [one for one in self._incoming if one.ended]
            for one in over[:-_MAX_SEEDED_TRANSFERS]:
                self._incoming.remove(one)
            incoming = Incoming(self.own_node, offer, inbox.folder, inbox.keep_free, former, inbox.drive)
            self._incoming.append(incoming)
            if offer.transfer in self._cancelled:
                incoming.cancel_for_sender("cancelled by the sender")
        inbox.add(incoming)
        return incoming

    def refuse(self, offer: Offer, why: str = "refused by the receiver") -> None:
        """Refuse an offer, and tell the sender the reason."""
        self._offers.pop(offer.transfer, None)
        self._undecided.remove(offer.transfer)
        try:
            self.own_node.request(offer.peer, Message("end", offer.transfer, status="refused", why=why), 5.0)
        except CallError, NodeStopped:  # the sender is gone
            pass

    def take(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        """Handle a peer's message about loading this service; see ``OwnNode.on_load_message``."""
        self.own_node.on_load_message(peer, frames)

    # -- requests of peers ----------------------------------------------------------------------------------------

    def _serve(self, request: Request) -> tuple[bytes, ...]:
        message = decode(request.content[0])
        if message.do == "offer":
            return self._take_offer(request, message)
        return self._answer(request.peer, message)

    def _answer(self, peer: PeerId, message: Message) -> tuple[bytes, ...]:
        """Answer a request about a transfer, from a receiver or from the sender. Raises OSError, LookupError,
        ValueError."""
        return self._compressor.reply(message.wish, partial(self._answer_plainly, peer, message))

    def _answer_plainly(self, peer: PeerId, message: Message) -> tuple[bytes, ...]:
        if message.length > MAX_READ_BYTES:
            raise ValueError(f"at most {MAX_READ_BYTES} bytes at a time")
        if message.do in self._answers:
            return self._answers[message.do](peer, message)
        with self._guard:
            outgoing = self._outgoing.get(message.transfer)
            folder = self.folders.get(message.transfer)
        if outgoing is not None:
            return outgoing.serve(peer, message)
        if folder is not None and folder.includes(peer):
            return folder.serve(peer, message)
        if message.do == "end":
            self._cancel(peer, message)
        return ENDED, b"there is no such transfer"

    def _cancel(self, peer: PeerId, message: Message) -> None:
        """End a transfer that its sender has cancelled, perhaps before it was accepted."""
        with self._guard:
            offer = self._offers.get(message.transfer)
            if offer is not None and offer.peer == peer:
                del self._offers[message.transfer]
                self._undecided.remove(message.transfer)
                self._cancelled.append(message.transfer)
            for incoming in self._incoming:
                if incoming.offer.transfer == message.transfer and incoming.offer.peer == peer:
                    incoming.cancel_for_sender(message.why)

    def _incoming_of(self, peer: PeerId, message: Message) -> Incoming | None:
        """The transfer from which another receiver wants pieces, unless that receiver is not admitted to it."""
        with self._guard:
            incoming = next((one for one in self._incoming if one.offer.transfer == message.transfer), None)
        return incoming if incoming is not None and self.own_node.admits_to_files(peer, incoming.offer.group) else None

    def _open_connection(self, peer: PeerId, message: Message) -> tuple[bytes, ...]:
        """Listen for a data connection, if the peer may fetch something through it."""
        outgoing, folder = self._outgoing.get(message.transfer), self.folders.get(message.transfer)
        if (
            self.own_node.admits(peer)
            or (outgoing is not None and outgoing.includes(peer))
            or (folder is not None and folder.includes(peer))
            or self._incoming_of(peer, message) is not None
        ):
            return self._data_server.offer(peer, message.content, message.length)
        return ()

    def _list_pieces(self, peer: PeerId, message: Message) -> tuple[bytes, ...]:
        """Tell another receiver of the same files which pieces this node has."""
        incoming = self._incoming_of(peer, message)
        return (json.dumps([] if incoming is None else incoming.pieces_for(peer, message)).encode(),)

    def _relay(self, peer: PeerId, message: Message) -> tuple[bytes, ...]:
        """Send a piece to another receiver of the same files."""
        incoming = self._incoming_of(peer, message)
        if incoming is None:
            raise LookupError("there is no such transfer")
        return incoming.relay(message)

    def _take_offer(self, request: Request, message: Message) -> tuple[bytes, ...]:
        offer = Offer(request.peer, request.name, message.files, message.bytes, message.names, message.transfer)
        offer = replace(offer, is_shared=bool(message.shared), group=message.group)
        if why := self._why_not_admitted(offer):
            return ENDED, why.encode()
        former = next((one for one in reversed(self._incoming) if one.offer.transfer == offer.transfer), None)
        state = "" if former is None else former.progress.state
        # The sender offers a transfer that has already ended here, so it has missed our report of the result. Send it
        # again.
        if former is not None and former.ended and state != "gone":
            self.own_node.spawn(partial(former.tell_end, state, former.progress.why))
            return ()
        if offer.transfer in self._offers or (former is not None and not former.ended):
            return ()  # this is a retransmission of a known offer
        of_peer = sum(one.peer == offer.peer for one in self._offers.values())
        if len(self._offers) >= _MAX_PENDING_OFFERS or of_peer >= _MAX_PENDING_OFFERS_PER_PEER:
            raise BlockingIOError("has too many offers to answer")  # the sender retries later
        self._offers[offer.transfer] = offer
        self.own_node.spawn(lambda: self._decide(offer))
        return ()

    def _why_not_admitted(self, offer: Offer) -> str:
        """The reason for a stranger that its offer is refused. Empty if the program may see the offer."""
        # A friend is admitted to one group, and must not use its name at a node that does not receive in it.
        group = offer.group if self.own_node.has_joined(offer.group) else ""
        if self.own_node.admits_to_files(offer.peer, group):
            return ""
        name = without_host(self.own_node.name)
        if not self._await_inbox():
            return _without_inbox(name)
        if self._inbox is not None and self._inbox.is_open:
            return ""
        if (sender := self.own_node.peers.get(offer.peer)) is not None:
            self._refusals.warn_once(sender.address, f"files were refused: {pairing_advice([sender])}")
        return only_for_paired(name, sender)

    def _await_inbox(self) -> bool:
        return self._has_inbox.wait(max(0.0, self._began + _INBOX_TIMEOUT - time.monotonic()))

    def _decide(self, offer: Offer) -> None:
        """Accept or refuse an offer by the rule that the program gave to ``receive``. If the rule is a function, it may
        take minutes, for example to ask a user."""
        if not self._await_inbox():
            if offer.transfer in self._offers:
                self.refuse(offer, _without_inbox(self.own_node.name))
            return
        inbox = self._inbox
        if why := self._why_not_admitted(offer):  # the offer may have waited in an open inbox, which was replaced
            self.refuse(offer, why)
            return
        if inbox is not None and inbox.most_bytes is not None and offer.size > inbox.most_bytes:
            self.refuse(offer, f"receives at most {inbox.most_bytes:,} bytes at a time")
            return
        if inbox is None or inbox.accept is None:
            self._undecided.add(offer)
            # Two races can leave a stale offer in ``_undecided``. Another thread may have accepted or refused the offer
            # before we added it. Or the program may have called ``receive`` with a rule, which found ``_undecided``
            # still empty, so that we must apply the new rule here.
            if offer.transfer not in self._offers:
                self._undecided.remove(offer.transfer)
            elif self._inbox is not inbox and self._undecided.remove(offer.transfer):
                self._decide(offer)
            return
        try:
            wanted = inbox.accept in ("always", "members") or (callable(inbox.accept) and inbox.accept(offer))
        except BaseException:
            # Catch even SystemExit from the program's function. Otherwise the sender would wait for an answer forever.
            _log.exception("the function accept= of receive() failed, so the offer is refused")
            wanted = False
        if wanted:
            self.accept_offer(offer)
        else:
            self.refuse(offer)


class FileNode(ServiceNode, Protocol):
    """The type of a node with the property ``files``, for services that use its file transfers."""

    @property
    def files(self) -> Files: ...


def _without_inbox(receiver: str) -> str:
    what_to_do = "run 'zyre receive' there, or let its program call node.files.receive(folder)"
    return f"{receiver} {RECEIVES_NO_FILES}: {what_to_do}"
