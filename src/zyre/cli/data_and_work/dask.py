"""``zyre dask``: add this machine to the Dask cluster of its network."""

from __future__ import annotations

from collections.abc import Callable

import click

from zyre.cli.common.options import NodeSettings, Size, for_option, node_options
from zyre.cli.common.output import make_output
from zyre.cli.common.waiting import deadline_after
from zyre.compute.announcements import GROUP, Versions, new_identity
from zyre.compute.authority import Authority, secrets_given
from zyre.compute.machine import Machine, Settings, cores_for_work, divide
from zyre.config import NodeConfig, Timing, chosen_scope
from zyre.services.runtime import runtime_of
from zyre.support.environment import from_environment

__all__ = ["dask"]

_OPEN = """\
programs of this cluster could run on this machine, and the cluster is open to everyone on the network.
Either leave out --open, ZYRE_OPEN and --access '*', and run on each machine:
    zyre pair
or use only the cores of this machine:
    zyre dask --scope host"""


@click.command()
@click.option("--cores", type=click.IntRange(1), metavar="N", help="Cores to use.  [default: all but one]")
@click.option(
    "--threads", type=click.IntRange(1), metavar="N", help="Threads of each process.  [default: 1 for up to 8 cores]"
)
@click.option(
    "--memory",
    type=Size("is no amount of memory, such as 500M or 4G", least=10**6),
    metavar="SIZE",
    help="Memory of each process, such as 500M or 4G.  [default: divided equally]",
)
@click.option(
    "--nice",
    type=click.IntRange(0, 19),
    default=10,
    show_default=True,
    metavar="N",
    help="How much other programs are preferred: from 0, not at all, to 19.",
)
@click.option("--no-scheduler", is_flag=True, help="Never schedule the tasks of the cluster, only work on them.")
@click.option("--open-dashboard", is_flag=True, help="Show Dask's dashboard to the network; it has no password.")
@for_option
@node_options
def dask(
    settings: NodeSettings, cores: int | None, threads: int | None, memory: int | None, nice: int,
    no_scheduler: bool, open_dashboard: bool, seconds: float | None, as_json: bool,
) -> None:  # fmt: skip
    """Add this machine to the Dask cluster of this network, until Ctrl-C.

    Run it on each machine. One of them schedules the tasks. If it fails, another one takes over. Programs find the
    cluster without an address:

    \b
    client = zyre.compute.client()                    a dask.distributed.Client
    DASK_SCHEDULER_ADDRESS=zyre:// python program.py  if the program calls Client()

    Only paired computers take part, because their programs can do anything on this machine.
    """
    # Check for missing packages first, so that users don't pair computers for a command that cannot run anyway.
    Versions.here()
    scope = chosen_scope(settings.scope, NodeConfig()).scope
    node = settings.node("dask", [GROUP], NodeConfig(timing=Timing(alone=1.0)), uuid=new_identity())
    is_open = runtime_of(node).host.machine.trust.is_open
    if scope != "host" and (is_open or settings.access == "*"):
        raise click.UsageError(_OPEN)
    secrets = secrets_given(None, settings.certificate, settings.access, settings.membership)
    wanted = Settings(
        *divide(cores or cores_for_work(), threads),
        port=settings.port,
        host_only=scope == "host" or bool(settings.interface or from_environment("ZYRE_INTERFACE")),
        memory=memory,
        nice=nice,
        may_schedule=not no_scheduler,
        open_dashboard=open_dashboard,
    )
    output = make_output(as_json)
    if is_open:
        output.hint("all users of this computer can run code in this cluster")
    output.hint("starting; press Ctrl-C to stop")
    machine = Machine(node, wanted, Authority.of_secrets(secrets) if secrets else None)
    try:
        for update in machine.run(deadline_after(seconds)):
            output.result(update.kind, update.sentence, **update.details)
        _leave(machine, output.hint)
    except KeyboardInterrupt, SystemExit:
        _leave(machine, output.hint)
        raise
    finally:
        machine.kill()


def _leave(machine: Machine, hint: Callable[[str], None]) -> None:
    if machine.schedules_for_others:
        hint("running tasks may finish, for 30 seconds at most; press Ctrl-C again to leave at once")
    machine.close()
