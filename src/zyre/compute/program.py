"""``zyre.compute.client()``: connects a program to the cluster."""

# mypy: disable-error-code="no-untyped-call"
# Most functions of distributed have no annotations.

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Any

from zyre.compute.announcements import Place, missing_extra
from zyre.compute.find_scheduler import Access
from zyre.errors import NetworkError
from zyre.support.deadline import require_seconds

if TYPE_CHECKING:
    from distributed import Client

__all__ = ["client"]


def client(
    cluster: str | None = None,
    *,
    secret: str | None = None,
    membership: str | os.PathLike[str] | None = None,
    interface: str | None = None,
    timeout: float = 30.0,
    **options: Any,
) -> Client:
    """Connect to the machines that run ``zyre dask``, and return a ``dask.distributed.Client``.

        with zyre.compute.client() as client:
            print(client.submit(sum, [1, 2]).result())

    If the scheduler is replaced, the client connects to the next one.

    Args:
        cluster: name of the cluster, or ``NAME:PORT`` if its UDP port is not 5670. By default the value of
            ZYRE_CLUSTER, or else the unnamed cluster.
        secret, membership, interface: as for ``zyre.Node``, with the same environment variables as defaults.
        timeout: seconds to wait for a scheduler.
        options: further arguments of ``dask.distributed.Client``.

    Raises:
        NetworkError: if there is no scheduler, or it refuses this program. The message says why.
        InvalidConfig: if the extra ``compute`` is not installed, or an argument is invalid.
    """
    require_seconds(timeout or 0)
    place = Place.parse("" if cluster is None else cluster)
    try:
        import distributed
        from distributed.comm.core import CommClosedError

        from zyre.compute.dask_client import ClusterClient
    except ModuleNotFoundError:
        raise missing_extra() from None
    folder = None if membership is None else os.fspath(membership)
    access = Access(place, secret, folder, interface, timeout)
    authority = access.derived_authority()
    security = distributed.Security(
        extra_conn_args={"zyre": access}, **(authority.settings() if authority else {"require_encryption": False})
    )
    try:
        return ClusterClient(str(place), security=security, timeout=timeout, **options)
    except CommClosedError as error:
        raise NetworkError(str(error)) from None
