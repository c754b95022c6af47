"""Dask without an address: the machines that run ``zyre dask`` are one cluster, and programs find it by themselves.

    with zyre.compute.client() as client:        # a dask.distributed.Client
        print(client.submit(sum, [1, 2]).result())

See docs/reference/compute.md. Needs the extra ``compute``.
"""

from zyre.compute.program import client

__all__ = ["client"]
