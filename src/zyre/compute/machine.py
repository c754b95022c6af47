"""One machine of a Dask cluster, as ``zyre dask`` runs it: workers and, if its node is elected, the scheduler.

``Machine`` is a reconciliation loop. One thread receives the events of the node and the reports of the child processes.
After each of them, it compares the actual state with the desired state, and starts or ends processes, or sends the
workers to another scheduler.

Tasks print on the machine where they run. If all workers die, tasks wait for the next worker. A machine that joins gets
tasks at once.

If all ports in zyre's range are taken, Dask's processes listen on any free port.
"""

from __future__ import annotations

import os
import queue
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import urlsplit

from zyre.compute.announcements import (
    DASHBOARD_HEADER,
    GROUP,
    SCHEDULER_HEADER,
    VERSIONS_HEADER,
    Scheduler,
    Versions,
    choose,
    members_of,
    schedulers,
)
from zyre.compute.authority import KEY_SIZE, Authority
from zyre.compute.child_processes import Child
from zyre.compute.find_scheduler import KEY_SERVICE
from zyre.compute.scratch import Scratch
from zyre.config import peer_ports
from zyre.core.own_addresses import is_address
from zyre.endpoint import Endpoint
from zyre.engine.network.interfaces import has_carrier, list_interfaces, selected
from zyre.errors import CallError, NetworkError, NodeStopped
from zyre.events import Exit, NetworkChanged, Refused, Updated
from zyre.identity import PeerId
from zyre.node import Node
from zyre.peer_versions import speaks_other_protocol
from zyre.requests.values import Request
from zyre.roster import Roster
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.deadline import take_from
from zyre.support.plain_text import counted
from zyre.support.system.processors import container_memory, usable_processors

__all__ = ["Machine", "News", "Settings", "cores_for_work", "divide", "memory_share"]

#: A new node listens for an existing scheduler for this many seconds before it becomes a candidate in the election.
_CANDIDACY_DELAY: Final = 1.0
#: Seconds until we retry, if the scheduler's node has not given us the key of the certificate authority.
_KEY_RETRY_INTERVAL: Final = 1.0
#: Seconds between two checks whether the user has removed a paired computer.
_PAIRINGS_POLL_INTERVAL: Final = 1.0
#: When the scheduler has to shut down, running tasks get this many seconds to finish.
_FINISH_TIMEOUT: Final = 30.0
#: Time limit in seconds for a process to end.
_EXIT_TIMEOUT: Final = 8.0
#: Number of machines that keep a standby scheduler process loaded, for a quick failover. Each costs 60 MB, so only the
#: oldest machines, which would be elected first, have one. The leader counts as one of them.
_STANDBYS: Final = 3
#: Maximum number of Dask processes in a row that may die during their start. A machine that has already joined the
#: cluster restarts them this often before it gives up, because its memory may be full only for a moment.
_MAX_START_FAILURES: Final = 5
#: Dask's processes listen in the port range that ``zyre ports`` shows, but leave this many ports at its beginning to
#: nodes.
_PORTS_FOR_NODES: Final = 16


def cores_for_work() -> int:
    """Return the number of cores to use for tasks: all usable cores but one, which is left to other programs."""
    usable = usable_processors()
    return max(1, usable - 1)


def divide(cores: int, threads: int | None = None) -> tuple[int, int]:
    """Return how many processes to start for a number of cores, and how many threads each process gets.

    Because of the GIL, a process runs Python code on only one core at a time. So with up to eight cores, each core gets
    its own process. With more cores, there are at least eight processes, which may have several threads.
    """
    if threads is None:
        threads = 1 if cores <= 8 else max(count for count in range(1, cores // 8 + 1) if cores % count == 0)
    return max(1, cores // threads), min(threads, cores)


def memory_share(processes: int, threads: int) -> float:
    """Return the memory limit of each worker process, in proportion to its share of the cores. The limits never add up
    to more than the usable memory, even if there are more threads than cores.

    The result is what Dask takes as ``memory_limit``: bytes in a container, and otherwise a fraction of the memory.
    """
    part = threads / max(usable_processors(), processes * threads)
    limit = container_memory()
    return part if limit is None else int(limit * part)


@dataclass(frozen=True)
class Settings:
    """How a machine takes part in the cluster."""

    processes: int
    threads: int
    """Threads of each process."""
    port: int
    """The cluster's UDP port for beacons. The range of TCP ports is derived from it."""
    host_only: bool = False
    """Whether the scheduler listens only at the node's own address, instead of at all addresses."""
    memory: int | None = None
    """Memory of each process in bytes. With None, each gets its ``memory_share``."""
    nice: int = 10
    """Priority of the workers: 0 is that of other programs, 19 the lowest."""
    may_schedule: bool = True
    open_dashboard: bool = False


@dataclass(frozen=True)
class News:
    """A status update for the user: a sentence to print, and the same facts as ``details`` for programs."""

    kind: str
    sentence: str
    details: dict[str, Any]


class Machine:
    """One machine of the cluster: ``for news in machine.run(): ...``, and then ``close``."""

    def __init__(self, node: Node, settings: Settings, authority: Authority | None) -> None:
        """``node`` must not be started yet. ``authority`` is the certificate authority derived from the cluster's
        secret. Pass None if there is no secret: unless the node is open, the machines then share a random key.
        """
        self._node = node
        self._settings = settings
        self._derived = authority
        self._trust = runtime_of(node).host.machine.trust
        self._random = Authority(os.urandom(KEY_SIZE)) if authority is None and not self._trust.is_open else None
        self._paired: set[str] = set()
        """The keys of the computers that may know ``_random``."""
        self._security: tuple[Authority | None, dict[str, Any]] = (None, {})
        self._name = node.name.removeprefix("dask@")
        self._versions = Versions.here()
        self._events: queue.SimpleQueue[tuple[object, dict[str, Any]]] = queue.SimpleQueue()
        self._updates: list[News] = []
        self._scratch = Scratch()
        self._workers: list[Child] = []
        self._working: dict[Child, str] = {}
        """The workers that have a scheduler, with their addresses."""
        self._last_reported: Scheduler | None = None
        """The scheduler that we last named to the user as the one that this machine works for."""
        self._order: dict[str, Any] = {"op": "rest"}
        """The latest order to the workers. New workers get it, too."""
        self._spare: Child | None = None
        """A scheduler process that has loaded Dask, and waits until this machine has to schedule."""
        self._scheduler: Child | None = None
        self._is_finishing = False
        self._own: Scheduler | None = None
        self._chosen: Scheduler | None = None
        self._stands = False
        self._wake_at: float | None = None
        """The time at which the loop must run even without an event, for example to retry a request. None if no timer
        is set.
        """
        self._failures = 0
        """Number of child processes in a row that have died before they were ready."""
        self._has_entered = False
        """Whether this machine has become a member of the cluster."""
        self._left_out: dict[object, str] = {}
        self._last_problem = ""
        self._waits = False

    @property
    def schedules_for_others(self) -> bool:
        """Whether this machine runs the scheduler that other machines use."""
        return self._own is not None and any(VERSIONS_HEADER in peer.headers for peer in members_of(self._node))

    # -- start and stop --------------------------------------------------------------------------------------------

    def run(self, deadline: float | None = None) -> Iterator[News]:
        """Take part in the cluster until ``deadline`` (by the monotonic clock), and yield status updates for the user.
        Raises NetworkError if Dask's processes cannot start.
        """
        self._workers = [self._start("worker") for _ in range(self._settings.processes)]
        self._spare = self._start("scheduler") if self._settings.may_schedule else None
        # Peers expect a machine to work as soon as it appears. So start the node only when all child processes have
        # loaded Dask.
        while not all(child.is_warm for child in self._children()):
            yield from self._next(deadline)
            if _is_over(deadline):
                return
        self._security_of(self._derived or self._random)
        self._enter()
        while not _is_over(deadline):
            self._adjust()
            yield from self._next(deadline)

    def _enter(self) -> None:
        for name in (VERSIONS_HEADER, SCHEDULER_HEADER, DASHBOARD_HEADER):
            runtime_of(self._node).host.restrict_header(name)
        self._node.headers[VERSIONS_HEADER] = str(self._versions)
        if self._random is not None:
            self._node.service(KEY_SERVICE)(self._give_key)
        self._node.start()
        self._has_entered = True
        threading.Thread(target=self._follow_node, name="zyre dask node", daemon=True).start()
        self._wake_at = time.monotonic() + _CANDIDACY_DELAY

    def _follow_node(self) -> None:
        try:
            for event in self._node:
                self._events.put((event, {}))
        except NodeStopped:
            pass

    def _next(self, deadline: float | None) -> Iterator[News]:
        """Wait for one event or for the timer, handle the event, and yield the resulting status updates."""
        times = [moment for moment in (deadline, self._wake_at) if moment is not None]
        wait = min([_PAIRINGS_POLL_INTERVAL, *(moment - time.monotonic() for moment in times)])
        try:
            source, report = take_from(self._events, wait)
        except queue.Empty:
            if self._wake_at is not None and self._wake_at <= time.monotonic():
                self._wake_at = None
        else:
            if isinstance(source, Child):
                self._on_report(source, report)
            elif isinstance(source, Exit) and self._own is not None and self._scheduler is not None:
                self._scheduler.order("gone", node=_tag(source.peer))
            elif isinstance(source, Updated) and SCHEDULER_HEADER in source.removed:
                # The next scheduler may already be there, at the same address but with another authority.
                if self._chosen is not None and self._chosen.node == source.peer and self._follow(None):
                    self._chosen = None
            elif isinstance(source, NetworkChanged):
                self._follow_address()
            elif isinstance(source, Refused):
                sentence = f"a node at {source.address} was refused: {source.explanation}"
                self._notify("refused", sentence, address=source.address, reason=source.code)
        news, self._updates = self._updates, []
        yield from news

    def close(self) -> None:
        """Leave the cluster gracefully.

        If other machines use this machine's scheduler, running tasks get time to finish. If the scheduler runs
        elsewhere, our workers first hand their results over to other machines.
        """
        if self._scheduler is not None and self.schedules_for_others:
            self._scheduler.order("finish", within=_FINISH_TIMEOUT)
            self._scheduler.wait(_FINISH_TIMEOUT + _EXIT_TIMEOUT)
        elif self._scheduler is None:
            for worker in self._workers:
                worker.order("leave")
            deadline = time.monotonic() + _EXIT_TIMEOUT
            for worker in self._workers:
                worker.wait(max(0.0, deadline - time.monotonic()))
        self.kill()

    def kill(self) -> None:
        """Leave the cluster at once. A second call does nothing."""
        self._node.stop()
        for child in self._children():
            child.kill()
        self._scratch.close()

    # -- processes -------------------------------------------------------------------------------------------------

    def _start(self, role: str) -> Child:
        return Child(role, self._scratch.new_folder(role), self._events.put)

    def _children(self) -> list[Child]:
        return [child for child in (*self._workers, self._spare, self._scheduler) if child is not None]

    def _on_report(self, child: Child, report: dict[str, Any]) -> None:
        event = report["event"]
        if event == "warm":
            self._failures = 0
        elif event == "ended" and not child.is_warm and child in self._children():
            self._failures += 1
            problem = f"Dask's {child.role} ended with code {report['code']} before it was ready"
            if not self._has_entered or self._failures > _MAX_START_FAILURES:
                raise NetworkError(problem)
            self._notify_once("restarted", f"{problem}; another one starts")
        if event == "missing":
            self._notify_once("missing", report["text"])
        elif child.role == "worker" and child in self._workers:
            self._on_worker(child, event, report)
        elif child is self._scheduler:
            self._on_scheduler(event, report)
        elif child is self._spare and event == "ended":
            self._spare = None

    def _on_worker(self, worker: Child, event: str, report: dict[str, Any]) -> None:
        if event == "warm":
            worker.order(**self._order)
        elif event == "ended":
            self._working.pop(worker, None)
            self._workers[self._workers.index(worker)] = self._start("worker")
        elif event == "working":
            self._working[worker] = report["address"]
            if len(self._working) == len(self._workers) and self._chosen not in (None, self._last_reported):
                self._last_reported = self._chosen
                self._notify_working(self._chosen)
        elif event == "idle":
            self._working.pop(worker, None)
        elif event == "refused":
            self._notify_once("refused", f"a worker cannot start: {report['reason']}")
        elif event in ("memory", "paused"):
            self._notify_memory(event, report)

    def _on_scheduler(self, event: str, report: dict[str, Any]) -> None:
        if event == "scheduling":
            self._announce(Endpoint.parse(self._node.endpoint).host, report["port"], report["dashboard"])
        elif event == "workers":
            number, waiting = report["workers"], report["waiting"]
            sentence = f"the cluster has {counted(number, 'worker')} with {counted(report['threads'], 'thread')}"
            if waiting and not number:
                sentence = f"no worker is left; {counted(waiting, 'task')} wait for the next one"
            self._notify("workers", sentence, workers=number, threads=report["threads"], waiting=waiting)
        elif event == "ended":
            if self._own is None:
                raise NetworkError(f"Dask's scheduler ended with code {report['code']} before it was ready")
            self._scheduler = self._own = None
            self._is_finishing = False
            for name in (SCHEDULER_HEADER, DASHBOARD_HEADER):
                self._node.headers.pop(name, None)

    # -- decisions -------------------------------------------------------------------------------------------------

    def _adjust(self) -> None:
        """Start or end processes, and send workers to another scheduler, as the present members and the present leader
        of the group require.
        """
        self._follow_pairings()
        peers, everybody = members_of(self._node), self._node.peers_in(GROUP)
        announced = schedulers(peers)
        if not self._stands and self._settings.may_schedule:
            self._stand(announced)
        self._schedule(self._leads(everybody, announced))
        self._keep_spare(sum(VERSIONS_HEADER in peer.headers and peer.uuid < self._node.uuid for peer in peers))
        chosen = choose([*announced, *([self._own] if self._own else [])], self._chosen)
        if chosen != self._chosen and self._follow(chosen):
            self._chosen = chosen
        if chosen is None and not self._settings.may_schedule and self._wake_at is None and not self._waits:
            self._notify("waiting", "waits for a machine that schedules; run zyre dask there without --no-scheduler")
        self._waits = chosen is None and self._wake_at is None
        self._judge_members(everybody)

    def _follow_pairings(self) -> None:
        """Replace the random authority after a computer was removed, because that computer may know its key."""
        if self._scheduler is not None and self._own is None:
            return  # wait until the scheduler has started, because its end would look like a failure to start
        before, self._paired = self._paired, {key for key, grant in self._trust.grants.items() if grant.everything}
        if self._random is not None and before - self._paired:
            self._random = Authority(os.urandom(KEY_SIZE))
            if self._scheduler is not None:
                reason = "a pairing has ended"
                self._notify("restarted", f"the scheduler starts again with a new key, because {reason}", reason=reason)
                self._scheduler.kill()

    def _follow_address(self) -> None:
        """After a network change, move the scheduler and restart the workers if this machine has lost their IP address.

        If the machine has no network at all, do nothing, because the old address may come back.
        """
        host = runtime_of(self._node).real_host("zyre dask")
        try:
            present = selected(host.transport.selection, list_interfaces())
        except NetworkError:
            return
        useful = ("lan", "vpn") if self._settings.host_only else ("lan",)
        networks = [one for one in present if one.kind in useful and not (one.is_loopback or one.is_ipv6)]
        best = next((one.address for one in networks if has_carrier(one.name)), None)
        if host.scope == "host" or host.config.advertise or best is None:
            return
        for worker, address in self._working.items():
            if _is_ipv4_beyond(address, {one.address for one in present}):
                worker.kill()  # a worker cannot change its address; a new process will replace it
        if self._own is not None and _is_ipv4_beyond(self._own.address, {one.address for one in networks}):
            self._move_scheduler(self._own, best)

    def _move_scheduler(self, own: Scheduler, host: str) -> None:
        assert self._scheduler is not None
        if self._settings.host_only:  # the scheduler listens only at the old address, so it must restart
            self._notify("restarted", "the scheduler starts again, because this machine has a new address")
            self._scheduler.kill()
        else:
            # The scheduler still lists the workers that were connected to its old address, and would refuse new workers
            # at the same ports. So make it remove all workers first.
            for node in (self._node.uuid, *(peer.uuid for peer in self._node.peers_in(GROUP))):
                self._scheduler.order("gone", node=_tag(node))
            self._announce(host, urlsplit(own.address).port or 0, urlsplit(own.dashboard).port)

    def _stand(self, announced: list[Scheduler]) -> None:
        """Become a candidate in the election of the scheduler's machine, unless we could displace a running scheduler.

        The lowest UUID wins, which is normally that of the oldest node. But a newer node can have a lower UUID if a
        clock is wrong, or when the timestamp in the UUIDs wraps around, every 194 days.
        """
        is_fit = all(
            one.node < self._node.uuid and not self._versions.reason_against(one.versions) for one in announced
        )
        if is_fit and (announced or self._wake_at is None):
            self._node.group(GROUP).contest()
            self._stands = True

    def _leads(self, peers: Roster, announced: list[Scheduler]) -> bool:
        """Whether this machine should run the scheduler.

        Machines with another protocol take part in the election, but we cannot use their scheduler. If one of them has
        won, each of our candidates schedules until it sees the scheduler of an older node.
        """
        leader = self._node.group(GROUP).leader_now
        if any(peer.uuid == leader and speaks_other_protocol(peer) for peer in peers):
            return self._stands and all(self._node.uuid < one.node for one in announced)
        return leader == self._node.uuid

    def _schedule(self, leads: bool) -> None:
        if leads and self._scheduler is None and self._spare is not None and self._spare.is_warm:
            self._scheduler, self._spare = self._spare, None
            host = Endpoint.parse(self._node.endpoint).host
            self._scheduler.order(
                "start",
                name=self._name,
                host=host if self._settings.host_only else None,
                own_host=host,
                ports=[*reversed(self._ports()[:-1]), 0],
                security=self._security_of(self._derived or self._random),
                dashboard_host="" if self._settings.open_dashboard else "127.0.0.1",
            )
        elif not leads and self._own is not None and self._scheduler is not None and not self._is_finishing:
            # We run a scheduler, but are no longer the leader. This happens when a network partition heals: the older
            # of the two schedulers takes over.
            self._is_finishing = True
            self._scheduler.order("finish", within=_FINISH_TIMEOUT)

    def _keep_spare(self, older: int) -> None:
        """Keep a standby scheduler process loaded if this node may soon be elected, or to replace its own scheduler
        after a crash. ``older`` is the number of older nodes, which would be elected before this one.
        """
        wanted = self._settings.may_schedule and older < _STANDBYS
        if wanted and self._spare is None and (self._scheduler is None or self._own is not None):
            self._spare = self._start("scheduler")
        elif not wanted and self._spare is not None and self._spare.is_warm:
            spare, self._spare = self._spare, None
            spare.kill()

    def _follow(self, chosen: Scheduler | None) -> bool:
        """Send the workers to the scheduler ``chosen``, or let them wait if it is None. Returns False if the
        scheduler's node does not answer yet.
        """
        if chosen is None or self._versions.reason_against(chosen.versions):
            self._order = {"op": "rest"}
        else:
            try:
                authority = self._authority_of(chosen)
            except CallError:
                self._wake_at = time.monotonic() + _KEY_RETRY_INTERVAL
                return False
            self._order = {
                "op": "connect",
                "scheduler": chosen.address,
                "name": self._name,
                "node": _tag(self._node.uuid),
                "threads": self._settings.threads,
                "nice": self._settings.nice,
                "memory": self._settings.memory or memory_share(self._settings.processes, self._settings.threads),
                "ports": self._ports(),
                "security": self._security_of(authority),
            }
        for worker in self._workers:
            worker.order(**self._order)
        if chosen and self._chosen and chosen.node == self._chosen.node and chosen.address != self._chosen.address:
            for worker in self._working:
                worker.kill()  # the worker would hang while it tries to unregister at the scheduler's old address
        return True

    def _ports(self) -> list[int]:
        """The ports at which Dask's processes try to listen, in this order. The last one is 0, which means any free
        port.
        """
        return [*peer_ports(self._settings.port)[_PORTS_FOR_NODES:], 0]

    # -- the authority of a cluster without a secret ----------------------------------------------------------------

    def _authority_of(self, scheduler: Scheduler) -> Authority | None:
        if self._random is not None and scheduler.node != self._node.uuid:
            answer = self._node.request(scheduler.node, KEY_SERVICE)
            self._random = Authority(*answer.content)  # kept in case this machine becomes the scheduler
        return self._derived or self._random

    def _security_of(self, authority: Authority | None) -> dict[str, str]:
        """The TLS settings for Dask's processes, with a certificate of this authority. They are cached, because
        creating them can take 0.2 seconds.
        """
        if authority is None:
            return {}
        if authority is not self._security[0]:
            self._security = (authority, authority.settings())
        return self._security[1]

    def _give_key(self, request: Request) -> tuple[bytes, ...]:
        """Return the key of the certificate authority to a member of the group. Other peers are refused, because the
        cluster's access rules may forbid them to join the group.
        """
        if members_of(self._node).get(request.peer) is None or self._random is None:
            raise PermissionError(f"{request.name} is not in the group {GROUP}")
        return self._random.keys

    # -- status updates for the user -------------------------------------------------------------------------------

    def _announce(self, host: str, port: int, dashboard: int | None) -> None:
        shown = f"[{host}]" if ":" in host else host
        address = f"{'tls' if self._derived or self._random else 'tcp'}://{shown}:{port}"
        link = f"http://{shown if self._settings.open_dashboard else '127.0.0.1'}:{dashboard}" if dashboard else ""
        self._own = Scheduler(self._node.uuid, self._node.name, address, self._versions, link)
        self._node.headers[SCHEDULER_HEADER] = address
        if link and self._settings.open_dashboard:
            self._node.headers[DASHBOARD_HEADER] = link
        sentence = f"this machine schedules, at {address}" + (f"; dashboard: {link}" if link else "")
        self._notify("scheduling", sentence, address=address, dashboard=link)

    def _notify_working(self, scheduler: Scheduler) -> None:
        threads = self._settings.processes * self._settings.threads
        is_own = scheduler.node == self._node.uuid
        link = f"; dashboard: {scheduler.dashboard}" if scheduler.dashboard and not is_own else ""
        sentence = f"this machine works with {counted(threads, 'thread')}"
        sentence += "" if is_own else f" for {scheduler.name}{link}"
        details = {"scheduler": scheduler.name, "address": scheduler.address, "dashboard": scheduler.dashboard}
        self._notify("working", sentence, threads=threads, **details)

    def _notify_memory(self, event: str, report: dict[str, Any]) -> None:
        details = {name: report[name] for name in ("used", "limit", "free") if name in report}
        shown = {name: f"{size / 1e9:.1f} GB" for name, size in details.items()}
        if event == "memory":
            sentence = f"a worker was restarted, because its tasks used {shown['used']} of {shown['limit']}"
            self._notify("restarted", sentence, **details)
            return
        sentence = f"a worker takes no more tasks, because it uses {shown['used']} of {shown['limit']} memory"
        # Dask frees memory by spilling results to disk, so mention the disk if it is too full for that. "free" is
        # missing if the drive doesn't report its free space.
        if "free" in report and report["free"] < report["used"]:
            sentence += f", and the disk of {self._scratch.folder.parent} has only {shown['free']} left"
        self._notify("paused", f"{sentence}. It continues when programs release results", **details)

    def _judge_members(self, peers: Roster) -> None:
        """Notify the user if this machine cannot work because its Python or Dask version differs from the scheduler's.
        If the scheduler runs here, also report the other machines that are left out for this reason. Every
        machine reports the members that are not paired or have another protocol, because these get no tasks from us.
        """
        reasons: dict[object, tuple[str, str]] = {
            peer.uuid: (peer.name, pairing_advice([peer]))
            for peer in peers
            if speaks_other_protocol(peer) or not self._trust.admits(peer)
        }
        if self._chosen is not None and (reason := self._versions.reason_against(self._chosen.versions)):
            reasons[self._node.uuid] = ("this machine", reason)
        for peer in peers if self._own is not None else ():
            versions = Versions.parse(peer.headers.get(VERSIONS_HEADER, ""))
            if versions is not None and (reason := versions.reason_against(self._versions)):
                reasons[peer.uuid] = (peer.name, reason)
        for uuid, (name, reason) in reasons.items():
            if uuid not in self._left_out:
                self._notify("left_out", f"{name} is left out: {reason}", name=name, reason=reason)
        self._left_out = {uuid: reason for uuid, (_, reason) in reasons.items()}

    def _notify_once(self, kind: str, sentence: str) -> None:
        """Report a problem to the user, unless it is the same as the last one. Many tasks in a row can hit
        one problem.
        """
        if sentence != self._last_problem:
            self._last_problem = sentence
            self._notify(kind, sentence, reason=sentence)

    def _notify(self, kind: str, sentence: str, **details: Any) -> None:
        self._updates.append(News(kind, sentence, details))


def _tag(node: PeerId) -> str:
    """The part of a worker's name that identifies its machine."""
    return node[:12].lower()


def _is_ipv4_beyond(address: str, hosts: set[str]) -> bool:
    """Whether the host in a Dask address, such as ``tls://10.0.0.7:5701``, is an IPv4 address that is not
    in ``hosts``.
    """
    host = urlsplit(address).hostname or ""
    return is_address(host) and ":" not in host and host not in hosts


def _is_over(deadline: float | None) -> bool:
    return deadline is not None and time.monotonic() >= deadline
