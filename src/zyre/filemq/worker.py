"""The thread of a publisher or subscriber, with a ZeroMQ context of its own."""

from __future__ import annotations

import zmq

from zyre.support.background import Background

__all__ = ["Worker"]


class Worker(Background):
    """Runs ``_serve`` in a thread. ``_serve`` must return when the descriptor ``_stopping`` becomes readable. After
    that, all connections are closed."""

    def __init__(self) -> None:
        super().__init__("zyre-filemq")
        self._context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()

    def _run(self) -> None:
        try:
            self._serve()
        finally:
            self._context.destroy(linger=0)

    def _serve(self) -> None:
        raise NotImplementedError
