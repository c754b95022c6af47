"""The services of a node, such as ``node.files``. The code of a service is loaded when a program first uses it."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Coroutine
from functools import partial
from typing import TYPE_CHECKING, Any, Literal, Unpack, cast, overload

from zyre.core.host import require_own_process, require_started
from zyre.errors import UsageError
from zyre.identity import PeerId
from zyre.services.runtime import Runtime, ServiceNode, service_of
from zyre.valid_names import check_group, check_text

if TYPE_CHECKING:
    from zyre.clock import Clock
    from zyre.diagnosis import Diagnosis
    from zyre.doctor.service import RemoteDiagnosis
    from zyre.documents.shared_doc import SharedDoc
    from zyre.eventlog.agreed.log import AgreedLog
    from zyre.eventlog.log import EventLog
    from zyre.flight.service import RecordingService
    from zyre.guests.service import Guests
    from zyre.jobs import FunctionJobs, JobOptions, Jobs
    from zyre.jobs.summons import Summonses
    from zyre.node.base import BaseNode
    from zyre.replicas import AsyncReplica
    from zyre.share.node_files import NodeFiles
    from zyre.state import State
    from zyre.timeline import Timeline
    from zyre.vitals.service import VitalsService

__all__ = ["AsyncReplicating", "Replicating", "Services"]


def _vitals(node: ServiceNode) -> VitalsService:
    from zyre.vitals.service import vitals_of

    return vitals_of(node)


def _recording(node: ServiceNode) -> RecordingService:
    from zyre.flight.service import recording_of

    return recording_of(node)


def _doctor(node: ServiceNode) -> RemoteDiagnosis:
    from zyre.doctor.service import diagnosis_of

    return diagnosis_of(node)


def _files(node: ServiceNode) -> NodeFiles:
    from zyre.share.node_files import NodeFiles

    return service_of(node, "files", NodeFiles)


def _summonses(node: ServiceNode) -> Summonses:
    from zyre.jobs.summons import Summonses

    return service_of(node, Summonses, Summonses)


class Services:
    """The services of a node, such as file transfer, shared state and a common clock."""

    _node_runtime: Runtime
    _clock_handle: Callable[[], Clock] | None = None

    def _prepare_on_demand(self) -> None:
        """Prepare the services that start when a peer first sends them a message, even if this node's program never
        uses them."""
        from zyre.services.on_demand import OnDemand, decline_fences
        from zyre.wire.services import DIAGNOSIS, FILES, RECORDING, SUMMONS, VITALS

        node = cast("BaseNode", self)
        OnDemand(node, VITALS, _vitals)
        OnDemand(node, RECORDING, _recording)
        OnDemand(node, FILES, _files, checks_peers=True)
        OnDemand(node, SUMMONS, _summonses, checks_peers=True)
        if node._host.machine.extensions:
            decline_fences(node._host)
            diagnosis = OnDemand(node, DIAGNOSIS, _doctor, checks_peers=True)
            node._host.answer_doctor(diagnosis.start_soon)

    def _resume_kept_jobs(self) -> None:
        """If this node has kept jobs for its peers in an earlier run, go on with them."""
        node = cast("BaseNode", self)
        if (path := node._host.beside_store(".jobs-kept")) is not None and os.path.exists(path):
            _summonses(node).follow(node.uuid, "")

    def _service[T](self, key: str, make: Callable[[ServiceNode], T]) -> T:
        return service_of(cast("BaseNode", self), key, make)

    def _open_if_asked(self, is_open: object, kind: str, name: str) -> None:
        from zyre.services.trust import open_item, require_flag

        if require_flag(is_open):
            open_item(self._node_runtime.host, kind, name)

    def _diagnose_with(self, peer: object, seconds: float) -> Diagnosis:
        from zyre.doctor.consultation import examine_cluster, examine_with

        service = _doctor(cast("BaseNode", self))
        if peer is None:
            return examine_cluster(service, seconds)
        return examine_with(service, str(getattr(peer, "uuid", peer)), seconds)

    @property
    def files(self) -> NodeFiles:
        """Sends files and folders to peers and groups, receives files, and shares folders; see ``zyre.files``."""
        from zyre.share.node_files import FilesHandle

        return FilesHandle.of(_files(cast("BaseNode", self)), self._node_runtime.host)

    @property
    def guests(self) -> Guests:
        """The guests that this node represents: peers without a node of their own, such as web browsers; see
        ``zyre.guests``.
        """
        from zyre.guests.handles import GuestsHandle
        from zyre.guests.service import Guests

        return GuestsHandle.of(self._service("guests", Guests), self._node_runtime.host)

    @overload
    def state[T](
        self, group: str, type: type[T], *, store: str | os.PathLike[str] | None = None, open: bool = False
    ) -> State[T]: ...

    @overload
    def state(
        self, group: str, type: Any = ..., *, store: str | os.PathLike[str] | None = None, open: bool = False
    ) -> State[Any]: ...

    def state(
        self, group: str, type: Any = Any, *, store: str | os.PathLike[str] | None = None, open: bool = False
    ) -> State[Any]:
        """Join a group, and return the state that its members share. It works like a dict; see ``zyre.state``.

            show = node.state("SHOW")
            show["scene"] = 3                       # the last write wins, on all nodes
            show.counter("visitors").add(1)
            for change in show.changes():           # begins with the present values
                print(change.key, change.value, "by", change.name)

        A value can be anything that ``publish`` takes. With a ``type``, values are checked and converted as in
        ``subscribe``.

        A node with a store keeps the state on disk, and continues with it after a restart. ``store`` names a file for
        this state alone. The state stays open until the node stops, or until ``show.close()`` or the end of its block.

        Only paired computers share the state. With ``open=True`` on both sides, any computer in the network does.

        Raises InvalidName, InvalidType, NodeNotStarted, StoreError.
        """
        from zyre.conversion import check_annotation
        from zyre.state.service import States
        from zyre.state.shared import State

        check_annotation(type, "a state's value")
        states, group = self._service("state", States), self._node_runtime.joinable(group)
        self._open_if_asked(open, "state", group)
        return State(states.open(group, store), type)

    @property
    def clock(self) -> Clock:
        """A clock that shows the same time on all nodes; see ``zyre.clock``."""
        host = require_own_process(self._node_runtime.host, "clock")
        if self._clock_handle is None:  # run the imports only once, because ``node.clock.now()`` is a hot path
            from zyre.clock.service import clock_of
            from zyre.services.handles import Handle

            self._clock_handle = partial(Handle.of, clock_of(cast("BaseNode", self)), host)
        return self._clock_handle()

    def timeline(self, name: str, *, open: bool = False) -> Timeline:
        """Return a timeline, with which several nodes play a film or music in step; see ``zyre.timeline``.

            film = node.timeline("film")
            film.play(position=0, at=node.clock.now() + 0.5)
            while player.running:
                player.speed = film.speed_for(player.position, delay=0.045)     # delay: latency of this screen

        Only paired computers share the timeline. With ``open=True`` on both sides, any computer in the network does.

        Raises InvalidName.
        """
        from zyre.timeline.service import Timeline, Timelines

        timelines, name = self._service("timeline", Timelines), check_text("timeline", name)
        self._open_if_asked(open, "timeline", name)
        return Timeline(timelines, name, self)

    def _send_at(
        self, peers: Collection[PeerId], group: str, content: tuple[bytes, ...], at: float, settings: tuple[object, ...]
    ) -> int:
        """Send a message that the receivers' programs get at the time ``at``. Returns for how many peers it was
        accepted.

        ``settings`` are the arguments of the caller that cannot be combined with ``at``.
        """
        if any(setting is not None for setting in settings):
            raise UsageError("a message with at= is sent once: leave out mode= and ttl=")
        if group:
            self._node_runtime.last_messages.before_sending(group)
        return self.clock.send(peers, group, content, at)

    @overload
    def eventlog[T](
        self,
        group: str,
        type: type[T],
        *,
        keep: int | None = ...,
        keep_bytes: int | None = ...,
        keep_seconds: float | None = ...,
        open: bool = ...,
    ) -> EventLog[T]: ...

    @overload
    def eventlog[T](
        self,
        group: str,
        type: type[T],
        *,
        order: Literal["agreed"],
        size: int = ...,
        keep: int | None = ...,
        keep_bytes: int | None = ...,
        keep_seconds: float | None = ...,
        open: bool = ...,
    ) -> AgreedLog[T]: ...

    @overload
    def eventlog(
        self,
        group: str,
        type: Any = ...,
        *,
        keep: int | None = ...,
        keep_bytes: int | None = ...,
        keep_seconds: float | None = ...,
        open: bool = ...,
    ) -> EventLog[Any]: ...

    @overload
    def eventlog(
        self,
        group: str,
        type: Any = ...,
        *,
        order: Literal["agreed"],
        size: int = ...,
        keep: int | None = ...,
        keep_bytes: int | None = ...,
        keep_seconds: float | None = ...,
        open: bool = ...,
    ) -> AgreedLog[Any]: ...

    def eventlog(
        self,
        group: str,
        type: Any = Any,
        *,
        order: str | None = None,
        size: int = 0,
        keep: int | None = None,
        keep_bytes: int | None = None,
        keep_seconds: float | None = None,
        open: bool = False,
    ) -> EventLog:
        """Join a group, and return its event log. Every member can append records, and gets the records of all members.

            log = node.eventlog("SCORES")
            log.append({"team": 3, "points": 1})
            for record in log.read(since="beginning"):
                print(record.name, record.value)

        With a ``type``, such as a dataclass, values are checked and converted as in ``subscribe``.

        With ``order="agreed"``, all members read the records in one order, on which a majority of the voters decides. A
        member becomes a voter by giving ``size``, the number of voters. A voter needs a store. If you leave out
        ``order``, you get the agreed log that this node has open or in its store. If only other members have one,
        reading and appending raise InvalidConfig.

        Only paired computers are members, or voters. With ``open=True`` on both sides, any computer in the network is.

        This node stores at most ``keep`` records and ``keep_bytes`` bytes, for at most ``keep_seconds``, and removes
        the oldest records first. Without a store, the defaults are 100,000 records, 64 MiB and one day. A node with a
        store has no limits except those that this run or an earlier one has given, and keeps all records that a named
        reader has not read. The first call for a group sets these limits. The log stays open until the node stops, or
        until ``log.close()``. Raises InvalidName, InvalidType, InvalidConfig, StoreError, NodeStopped.
        """
        from zyre.conversion import check_annotation
        from zyre.eventlog.handles import LogHandle
        from zyre.eventlog.limits_file import Limits
        from zyre.eventlog.service import EventLogs

        check_annotation(type, "a record")
        logs = self._service("eventlog", EventLogs)
        self._open_if_asked(open, "log", check_group(group))
        log = logs.open(group, Limits(keep, keep_bytes, keep_seconds), order, size)
        return LogHandle.with_type(log, self._node_runtime.host, type)

    def document(
        self, name: str, initial: str = "", *, store: str | os.PathLike[str] | None = None, open: bool = False
    ) -> SharedDoc:
        """Return a text document that several nodes can edit at the same time, as a ``pycrdt.Doc``.

            notes = node.document("notes", initial="# Minutes\\n")
            notes["text"] += "Present: "

        All nodes that open a document of this name see the same content. ``initial`` is the text of a new document. It
        appears once, although each node gives it. A node with a store keeps the document on disk, and ``store`` names
        a file for this document alone. If the disk is full, edits raise StoreError. The document stays
        open until the node stops, or until ``notes.close()``. Needs the extra ``documents``. Raises InvalidName,
        InvalidConfig, NodeNotStarted, StoreError.

        Only paired computers share the document. With ``open=True`` on both sides, any computer in the network does.
        """
        from zyre.documents.handle import DocumentHandle
        from zyre.documents.service import Documents

        documents = self._service("documents", Documents)
        self._open_if_asked(open, "document", check_text("document", name))
        document = documents.open(name, initial, store)
        # Wait for the peers' edits now instead of at the first read: every edit reads the text inside a transaction,
        # where waiting is not possible.
        documents.wait_for(name, document)
        return DocumentHandle.of(document, self._node_runtime.host)

    @overload
    def jobs(self, group: str, *, open: bool = False) -> Jobs: ...

    @overload
    def jobs[**P, R](
        self, group: Callable[P, Coroutine[Any, Any, R]], **options: Unpack[JobOptions]
    ) -> FunctionJobs[P, R]: ...

    @overload
    def jobs[**P, R](self, group: Callable[P, R], **options: Unpack[JobOptions]) -> FunctionJobs[P, R]: ...

    def jobs(
        self, group: str | Callable[..., object], *, open: bool = False, **options: Unpack[JobOptions]
    ) -> Jobs | FunctionJobs[..., Any]:
        """Return the queue of a function, or the queue with a name; see ``zyre.jobs``.

            ticket = node.jobs(render).put("kitchen", 640)
            picture = ticket.result(timeout=60)

        A job is a call that waits until a node that offers the function with ``@node.function`` is free. If that worker
        vanishes or fails, another one gets the job. With ``Node(store=...)``, jobs and results are also kept on disk,
        beside the store, and survive a restart of the node that has put them.

        With a name in place of a function, the node joins that group, and workers take the jobs themselves:

            picture = node.jobs("RENDER").put("frame 1").result(timeout=60)

            for job in node.jobs("RENDER"):
                job.done(render(job.value))

        Only paired computers take part. With ``open=True``, so does every other one that has opened the group, too.

        Raises InvalidName, InvalidConfig, InvalidType, NodeNotStarted, StoreError. The queue of a function has options:

        Args:
            priority: jobs with a higher one come first. The default is 0.
            tries: the number of failures after which a job is given up. The default is 3.
            id: a name for the job. If a job with this name is stored, ``put`` returns its ticket.
            delay: seconds before the job may begin.
            every: seconds after which the job is repeated, until it is cancelled.
            peer: the name or uuid of the node that keeps the queue, if it is not this one.
            timeout: seconds to wait for each reply of ``peer``. The default is ``Timing.request``.
            name: the name under which the function is offered, if the Python function has another one.
            raises: classes of exceptions that end a job without another try, and that its ticket raises.
        """
        from zyre.jobs import FunctionJobs, Jobs
        from zyre.jobs.service import JobsService

        if callable(group):
            if open is not False:
                raise UsageError("the jobs of a function cannot be open: pair the computers, or use a named queue")
            return FunctionJobs(cast("BaseNode", self), group, **options)
        if options:
            raise UsageError(
                f"node.jobs({group!r}) takes no {next(iter(options))}=. Give priority= and tries= to put(). For the "
                "other options, pass a function in place of the name"
            )
        self._node_runtime.joinable(group)
        jobs = self._service("jobs", JobsService)
        self._open_if_asked(open, "jobs", group)
        return Jobs(jobs.open(group))


def _replica(node: BaseNode, name: str, kind: type, size: int, is_open: bool, recover: bool) -> Any:
    from zyre.replicas.service import Replicas
    from zyre.services.trust import require_flag

    require_started(node._node_runtime.host, "replica")
    return service_of(node, "replica", Replicas).open(name, kind, size, require_flag(is_open), recover)


class Replicating:
    """The method of Node that replicates an object."""

    def replica[T](self, name: str, type: type[T], *, size: int = 0, open: bool = False, recover: bool = False) -> T:
        """Return an object of a dataclass that is the same on several computers; see ``zyre.replicas``.

            shop = node.replica("SHOP", Shop, size=3)
            number = shop.order("pie", 1)       # applied once, on a majority of the disks
            print(shop.stock)                   # read from this node's copy

        All members run the calls of its methods in one order, so the methods must be deterministic. If a method raises,
        nothing changes, and the caller gets the exception. If no majority answers within ``Timing.request``, a call
        raises NoMajority.

        ``size`` is the number of voters. Give it on exactly that many nodes, each with a store. Further members leave
        it out. Only paired computers are members. With ``open=True`` on both sides, any computer in the network is.

        If stored calls are damaged, or their methods have changed since a crash, the replica raises. Pass
        ``recover=True`` once to continue anyway.

        Raises InvalidName, InvalidType, InvalidConfig, StoreError, NodeNotStarted, NodeStopped.
        """
        return cast("T", _replica(cast("BaseNode", self), name, type, size, open, recover))


class AsyncReplicating:
    """The method of AsyncNode that replicates an object."""

    def replica[T](
        self, name: str, type: type[T], *, size: int = 0, open: bool = False, recover: bool = False
    ) -> AsyncReplica[T]:
        """Return an object of a dataclass that is the same on several computers; see ``Node.replica``.

            shop = node.replica("SHOP", Shop, size=3)
            number = await shop.order("pie", 1)

        Reading a field needs ``await``, too.
        """
        return cast("AsyncReplica[T]", _replica(cast("BaseNode", self), name, type, size, open, recover))
