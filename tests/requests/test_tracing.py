"""Spans of OpenTelemetry for requests. The tests of a program without OpenTelemetry run in a process of their own."""

import asyncio
import subprocess
import sys

import pytest
from opentelemetry import baggage, context, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind, StatusCode

import zyre
from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE
from zyre.requests.tracing import serving
from zyre.requests.values import Request
from zyre.requests.wire import Ask, decode, encode_ask

EXPORTER = InMemorySpanExporter()


@pytest.fixture
def spans():
    """The spans of this process. OpenTelemetry allows one provider for the whole process."""
    if not isinstance(trace.get_tracer_provider(), TracerProvider):
        provider = TracerProvider()
        provider.add_span_processor(SimpleSpanProcessor(EXPORTER))
        trace.set_tracer_provider(provider)
    EXPORTER.clear()
    return EXPORTER


def family(spans):
    """Each span with its kind and the kind and name of its parent."""
    finished = spans.get_finished_spans()
    by_id = {span.context.span_id: span for span in finished}
    assert len({span.context.trace_id for span in finished}) == 1, "all belong to one trace"
    return {
        (span.kind.name, span.name, by_id[span.parent.span_id].kind.name if span.parent else None) for span in finished
    }


def test_a_request_through_two_services_is_one_trace(lan, spans):
    alice, bob, carol = lan.node("alice"), lan.node("bob"), lan.node("carol")
    carol.service("price")(lambda request: b"3")
    bob.service("order")(lambda request: bob.request(carol, "price").content)
    lan.settle()
    assert alice.request(bob, "order").content == (b"3",)
    assert family(spans) == {
        ("CLIENT", "order", None),
        ("SERVER", "order", "CLIENT"),
        ("CLIENT", "price", "SERVER"),
        ("SERVER", "price", "CLIENT"),
    }


@pytest.mark.parametrize(("length", "received"), [(100, 100), (4050, 0)])
def test_baggage_travels_with_a_request_unless_it_is_long(lan, spans, length, received):
    alice, bob = lan.node("alice"), lan.node("bob")
    bob.service("measure")(lambda request: str(len(baggage.get_baggage("note") or "")))
    lan.settle()
    token = context.attach(baggage.set_baggage("note", "x" * length))
    try:
        assert alice.request(bob, "measure").text == str(received)
    finally:
        context.detach(token)
    assert family(spans) == {("CLIENT", "measure", None), ("SERVER", "measure", "CLIENT")}


def test_the_error_of_a_service_does_not_mention_that_opentelemetry_is_missing(monkeypatch):
    monkeypatch.setitem(sys.modules, "opentelemetry", None)
    request = Request(zyre.PeerId.parse("1" * 32), "alice", "order", None, (), 0.0, lambda: 0.0)
    with pytest.raises(KeyError) as caught, serving(request, {"traceparent": "00-1-1-01"}):
        raise KeyError("price")
    assert caught.value.__context__ is None


def test_an_error_without_a_text_is_not_replaced(spans):
    """The span asked for the text, and the caller got the error that this had raised."""
    request = Request(zyre.PeerId.parse("1" * 32), "alice", "order", None, (), 0.0, lambda: 0.0)
    with pytest.raises(KeyError), serving(request, {}):
        raise KeyError(10**5000)
    assert spans.get_finished_spans()[0].status.description.startswith("KeyError: (the text cannot be shown")


def test_failures_are_in_the_spans(lan, spans):
    alice, bob = lan.node("alice"), lan.node("bob")
    bob.service("fail")(lambda request: 1 / 0)
    lan.settle()
    with pytest.raises(zyre.ServiceError):
        alice.request(bob, "fail")
    by_kind = {span.kind: span for span in spans.get_finished_spans()}
    for kind in (SpanKind.CLIENT, SpanKind.SERVER):
        assert by_kind[kind].status.status_code is StatusCode.ERROR
        assert "division by zero" in by_kind[kind].status.description
        assert [event.name for event in by_kind[kind].events] == ["exception"]
    spans.clear()
    with pytest.raises(zyre.RequestTimeout):
        alice.request(bob, "fail", timeout=0)
    assert all(
        span.status.status_code is StatusCode.ERROR
        for span in spans.get_finished_spans()
        if span.kind is SpanKind.CLIENT
    )


def test_a_group_and_tasks(spans):
    async def main():
        port = unused_port()
        async with (
            zyre.AsyncNode("carol", port=port, interface="lo") as carol,
            zyre.AsyncNode("dave", port=port, interface="lo", groups=["CREW"]) as dave,
        ):

            @dave.service("load")
            async def load(request):
                await asyncio.sleep(0)
                assert trace.get_current_span().get_span_context().is_valid
                return b"1"

            await anext(carol.stream().of(zyre.Join))
            with trace.get_tracer("test").start_as_current_span("outer"):
                assert len(await carol.ask("CREW", "load", timeout=PATIENCE).all()) == 1

    asyncio.run(main())
    assert family(spans) == {
        ("INTERNAL", "outer", None),
        ("CLIENT", "load", "INTERNAL"),
        ("SERVER", "load", "CLIENT"),
    }
    assert {span.attributes.get("zyre.group") for span in spans.get_finished_spans()} == {None, "CREW"}


def test_the_trace_is_an_addition_that_a_receiver_may_skip():
    plain = encode_ask(Ask(7, 1.5, "add"))
    traced = encode_ask(Ask(7, 1.5, "add", {"traceparent": "00-1-2-01"}))
    assert traced.startswith(plain), "a receiver may ignore bytes behind the name of the service"
    assert decode(traced) == Ask(7, 1.5, "add", {"traceparent": "00-1-2-01"})
    for end in range(len(plain), len(traced)):
        assert decode(traced[:end]) == Ask(7, 1.5, "add"), "a defective trace does not prevent the request"


@pytest.mark.full
def test_without_opentelemetry_nothing_of_it_is_imported():
    program = """
import sys, zyre
from zyre.testing import simulated
with simulated(seed=1) as lan:
    a, b = lan.node("a"), lan.node("b")
    b.service("x")(lambda request: b"y")
    lan.settle()
    assert a.request(b, "x").content == (b"y",)
assert not [name for name in sys.modules if name.startswith("opentelemetry")]
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
