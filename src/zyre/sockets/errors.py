"""The exceptions of sockets, sorted by what the caller can do about them.

    SocketError                     (ZyreError)   .operation .socket_type .endpoint .errno .strerror
    ├── WrongUse                    (UsageError)  the call is invalid, and changed nothing
    │   ├── InvalidEndpoint         (ValueError)  not an endpoint, or not one that a guard can check
    │   ├── EndpointNotFound        (LookupError) unbind or disconnect of an unknown endpoint
    │   ├── TransportNotSupported                 this build of libzmq lacks the transport
    │   ├── TransportNotCompatible                this type of socket cannot use the transport
    │   ├── InvalidOption           (ValueError)  unknown option, invalid value, or not for this type of socket
    │   ├── InvalidMessage          (ValueError)  a message without frames
    │   ├── NotSupported                          this type of socket lacks the method (a push cannot receive)
    │   └── WrongState                            not allowed now (a req sends and receives in turn)
    ├── WouldBlock                  (WouldBlock)  a _nowait call found no message, or no room for one
    ├── SocketTimeout               (TimeoutError)  the timeout of the call expired
    ├── UnexpectedMessage           (ValueError)  not one frame, or not UTF-8; consumed, and in .message
    ├── SocketClosed                              the socket is closed; also ends calls that wait for it
    ├── ContextTerminated                         the context of the socket was terminated
    ├── AccessRefused               (PermissionError)  a guard refused the endpoint: .guard .why
    └── TransportError              (NetworkError)  a problem of the network or the operating system
        ├── AddressInUse            (AddressInUse)  another socket has that port, path or name
        ├── AddressNotAvailable                   not an address of this machine
        ├── NoSuchInterface                       no interface or address of that name
        ├── PathNotUsable                         an ipc path that cannot be created
        ├── HostUnreachable                       no peer has that routing id (router_mandatory)
        ├── TooManySockets                        a limit of the context or of the process
        └── NoIOThread                            a context without I/O threads

The names in brackets are additional base classes, so that ``except OSError`` and ``except ValueError`` work as usual.
All exceptions have attributes for their details, a message with advice, and can be pickled.
"""

from __future__ import annotations

from dataclasses import dataclass

from zyre import errors as base

__all__ = [
    "Fault",
    "SocketError",
    "WrongUse",
    "InvalidEndpoint",
    "EndpointNotFound",
    "TransportNotSupported",
    "TransportNotCompatible",
    "InvalidOption",
    "InvalidMessage",
    "NotSupported",
    "WrongState",
    "WouldBlock",
    "SocketTimeout",
    "UnexpectedMessage",
    "SocketClosed",
    "ContextTerminated",
    "AccessRefused",
    "TransportError",
    "AddressInUse",
    "AddressNotAvailable",
    "NoSuchInterface",
    "PathNotUsable",
    "HostUnreachable",
    "TooManySockets",
    "NoIOThread",
]


@dataclass(frozen=True, slots=True)
class Fault:
    """Details of a failure: the method, the type of socket, the endpoint, and libzmq's error code and text."""

    operation: str
    socket_type: str = ""
    endpoint: str = ""
    errno: int = 0
    strerror: str = ""

    def __str__(self) -> str:
        subject = f"{self.socket_type}.{self.operation}" if self.socket_type else self.operation
        where = f"({self.endpoint!r})" if self.endpoint else "()"
        return f"{subject}{where}: {self.strerror}" if self.strerror else f"{subject}{where}"


class SocketError(base.ZyreError):
    """Base class of all exceptions of sockets. It is raised directly only for rare error codes of libzmq that have no
    class of their own.
    """

    advice = ""

    def __init__(self, fault: Fault, *more: object) -> None:
        # Do not call ``super().__init__``: the additional base classes have other signatures, and OSError would take
        # these arguments for an error number and a file name.
        Exception.__init__(self, fault, *more)
        self.fault = fault
        self.operation = fault.operation
        self.socket_type = fault.socket_type
        self.endpoint = fault.endpoint
        self.errno: int | None = fault.errno
        self.strerror: str | None = fault.strerror

    def __str__(self) -> str:
        return f"{self.fault}; {self.advice}" if self.advice else str(self.fault)


class WrongUse(SocketError, base.UsageError):
    """The call is invalid, and changed nothing."""


class InvalidEndpoint(WrongUse, base.InvalidEndpoint):
    """``endpoint`` is not a valid endpoint. ``why`` says what is wrong with it."""

    advice = (
        "endpoints look like 'tcp://127.0.0.1:5555', 'tcp://*:*', 'ipc:///tmp/name' or 'inproc://name' "
        "(unsafe_bind and unsafe_connect pass anything else to libzmq unchecked)"
    )

    def __init__(self, fault: Fault) -> None:
        super().__init__(fault)
        self.value = fault.endpoint
        self.why = fault.strerror


class EndpointNotFound(WrongUse, LookupError):
    """The socket is not bound or connected to ``endpoint``."""

    advice = "socket.endpoints('bind') and socket.endpoints('connect') list its endpoints"


class TransportNotSupported(WrongUse):
    """This build of libzmq does not have the transport of ``endpoint``."""

    advice = "zyre.sockets.version().built_with lists what this libzmq supports; tcp, ipc and inproc are common"


class TransportNotCompatible(WrongUse):
    """Sockets of this type cannot use the transport of ``endpoint``."""

    advice = "multicast transports work only with pub and sub; tcp, ipc and inproc work with every type"


class InvalidOption(WrongUse, ValueError):
    """``option`` does not exist, or cannot be read or set on this socket. ``value`` is the value that was to be set."""

    def __init__(self, fault: Fault, option: str, value: object = None) -> None:
        super().__init__(fault, option, value)
        self.option = option
        self.value = value


class InvalidMessage(WrongUse, ValueError):
    """The message has no frames."""

    advice = "an empty frame is b'', and a message of one empty frame is Message(b'')"


class NotSupported(WrongUse):
    """This type of socket does not have the method."""

    advice = "pub and push only send, sub and pull only receive; use a type for the direction you need"


class WrongState(WrongUse):
    """The socket does not allow this operation now."""

    advice = (
        "a req sends, then receives; a rep receives, then sends "
        "(dealer and router have no fixed order, and req_relaxed lets a req send again)"
    )


class WouldBlock(SocketError, base.WouldBlock):
    """A ``_nowait`` call found no message to receive, or no room to send one."""

    advice = "the same method without _nowait waits"


class SocketTimeout(SocketError, base.Timeout, TimeoutError):
    """The call did not complete within ``timeout`` seconds."""

    def __init__(self, fault: Fault, timeout: float) -> None:
        super().__init__(fault, timeout)
        self.timeout = timeout

    def __str__(self) -> str:
        return f"{self.fault}: timed out after {self.timeout:g} s"


class UnexpectedMessage(SocketError, base.PeerError, ValueError):
    """The received message is not a single frame of UTF-8. It was consumed; ``message`` has all its frames."""

    advice = "recv() returns messages of any number of frames, as bytes; this one is in .message"

    def __init__(self, fault: Fault, message: tuple[bytes, ...]) -> None:
        super().__init__(fault, message)
        self.message = message


class SocketClosed(SocketError, base.Closed):
    """The socket was closed, here or by another thread or task."""

    advice = "a closed socket cannot be reopened: create a new Socket"


class ContextTerminated(SocketError, base.Closed):
    """The context of this socket has been terminated."""

    advice = "close the socket, so that the context's term() can return"


class AccessRefused(SocketError, base.ResourceError, PermissionError):
    """``guard`` did not allow the socket to bind or connect to ``endpoint``; ``why`` is its reason."""

    def __init__(self, fault: Fault, guard: str, why: str) -> None:
        super().__init__(fault, guard, why)
        self.guard = guard
        self.why = why

    def __str__(self) -> str:
        return f"{self.fault}: refused by {self.guard}: {self.why}"


class TransportError(SocketError, base.NetworkError):
    """The network or the operating system does not allow the call."""


class AddressInUse(TransportError, base.AddressInUse):
    """Another socket is bound to ``endpoint``."""

    advice = "choose another port, or '*' for any free one (bind returns which), or close the socket that uses it"


class AddressNotAvailable(TransportError):
    """``endpoint`` has an address that this computer does not have."""

    advice = "bind to an address of this machine, or to '*' for all of them"


class NoSuchInterface(TransportError):
    """``endpoint`` has an interface that this computer does not have."""

    advice = "bind to an interface or address of this machine, or to '*' for all; IPv6 needs the option ipv6=True"


class PathNotUsable(TransportError):
    """The socket file of an ipc endpoint cannot be created."""

    advice = "its directory must exist and be writable, and the path must not exceed about 100 bytes"


class HostUnreachable(TransportError):
    """No peer with the routing id in the first frame is connected. Raised only with the option router_mandatory."""

    advice = "the peer has left or not connected yet; without router_mandatory the message is dropped silently"


class TooManySockets(TransportError):
    """The context or the process has reached its limit of sockets."""

    advice = "close sockets that are no longer used; the limits are ZMQ_MAX_SOCKETS of the context and 'ulimit -n'"


class NoIOThread(TransportError):
    """The context has no I/O thread that can serve the endpoint."""

    advice = "the context was made with io_threads=0 (good for inproc only), or affinity excludes every thread"
