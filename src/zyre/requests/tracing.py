"""Distributed tracing: spans of OpenTelemetry for requests, in programs that use ``opentelemetry-api``.

The caller starts a client span, and sends its identity with the request (``traceparent``). The span of the service
becomes a child of the client span, even on another computer. If a program has not imported OpenTelemetry, a request
costs only one lookup in ``sys.modules``. A service imports OpenTelemetry when it receives a request with a trace. The
trace then continues in the service's own requests, even if its program records no spans.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from zyre.support.plain_text import text_of

if TYPE_CHECKING:
    from zyre.requests.pending import Inquiry
    from zyre.requests.values import Request

__all__ = ["RequestSpan", "begin_request", "serving"]

_SYSTEM: Final = "zyre"
#: Maximum total length of the trace headers of one request, in characters. W3C allows 8,192 bytes for baggage alone.
#: Above this limit, only ``traceparent`` is sent.
_MAX_HEADERS_CHARS: Final = 4096
_NO_SPAN: Final = nullcontext()


@cache
def _tracer() -> Any:
    from opentelemetry import trace

    return trace.get_tracer("zyre")  # also works if the program sets its tracer provider later


class RequestSpan:
    """The client span of one request. It ends when the request is closed, or when the program drops the request."""

    __slots__ = ("_span", "headers")

    def __init__(self, service: str, group: str | None) -> None:
        from opentelemetry import propagate, trace

        attributes = {"rpc.system": _SYSTEM, "rpc.method": service}
        if group is not None:
            attributes["zyre.group"] = group
        self._span: Any = _tracer().start_span(service, kind=trace.SpanKind.CLIENT, attributes=attributes)
        self.headers: dict[str, str] = {}
        """The headers that carry the trace context to the receiver, such as ``traceparent``."""
        propagate.inject(self.headers, trace.set_span_in_context(self._span))
        if sum(len(name) + len(text) for name, text in self.headers.items()) > _MAX_HEADERS_CHARS:
            self.headers = {name: text for name, text in self.headers.items() if name == "traceparent"}

    def end(self, inquiry: Inquiry) -> None:
        """End the span with the outcome of the request."""
        span, self._span = self._span, None
        if span is None:
            return
        if span.is_recording():
            span.set_attribute("zyre.replies", len(inquiry.replies))
            if inquiry.replies:
                span.set_attribute("zyre.peer", inquiry.replies[0].name)
            else:
                error = next(iter(inquiry.errors.values()), None)
                _fail(span, error, "no answer" if error is None else str(error))
        span.end()

    def __del__(self) -> None:
        if self._span is not None:
            self._span.end()


def _fail(span: Any, error: Exception | None, description: str) -> None:
    from opentelemetry.trace import StatusCode

    if error is not None:
        # ``record_exception`` calls ``str(error)``, which can itself raise. Suppress that, so that it does not hide the
        # original error.
        with suppress(Exception):
            span.record_exception(error)
    span.set_status(StatusCode.ERROR, description)


def begin_request(service: str, group: str | None) -> RequestSpan | None:
    """Start a client span. Returns None if the program does not use OpenTelemetry."""
    return RequestSpan(service, group) if "opentelemetry.trace" in sys.modules else None


def serving(request: Request, headers: Mapping[str, str]) -> AbstractContextManager[object]:
    """A context manager around the call of a service. Its span continues the trace in the caller's ``headers``."""
    if not headers and "opentelemetry.trace" not in sys.modules:
        return _NO_SPAN
    return _serving(request, headers)


@contextmanager
def _serving(request: Request, headers: Mapping[str, str]) -> Iterator[None]:
    span: AbstractContextManager[object] = _NO_SPAN
    token = None
    try:
        from opentelemetry import context, propagate, trace
    except ImportError:  # the caller uses OpenTelemetry, but it is not installed here
        pass
    else:
        attributes = {"rpc.system": _SYSTEM, "rpc.method": request.service, "zyre.peer": request.name}
        # The extracted context includes the caller's baggage.
        token = context.attach(propagate.extract(headers))
        span = _tracer().start_as_current_span(
            request.service,
            kind=trace.SpanKind.SERVER,
            attributes=attributes,
            record_exception=False,
            set_status_on_exception=False,
        )
    try:
        # The service function runs at the ``yield``, which must stay outside the handler for a missing OpenTelemetry
        # above. Otherwise that ImportError would appear in the traceback of each service that fails.
        with span as current:
            try:
                yield
            except Exception as error:
                if current is not None:
                    _fail(current, error, f"{type(error).__name__}: {text_of(error)}")
                raise
    finally:
        if token is not None:
            context.detach(token)
