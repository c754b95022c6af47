"""The providers and callers of functions, objects and generators. Each rival carries the JSON of msgspec as bytes."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final, NamedTuple

from msgspec.json import decode, encode

import zyre
from bench.everyday.measuring import ADDRESS, Stopwatch, ready, repeat, repeat_in_tasks, rest, scaled
from bench.everyday.rivals import PORT, zenoh_session
from bench.everyday.values import Work, lines
from bench.everyday.with_zyre import async_client, client, server

_LINES: Final = scaled(200_000)


def pyro_serve(**methods: Callable[..., object]) -> None:
    from Pyro5 import api

    daemon = api.Daemon(ADDRESS, PORT)
    daemon.register(api.expose(type("Service", (), methods))(), "bench")
    ready()
    daemon.requestLoop()


def _pyro_proxy() -> Any:
    from Pyro5 import api

    api.config.SERIALIZER = "marshal"  # its fastest one
    return api.Proxy(f"PYRO:bench@{ADDRESS}:{PORT}")


class Calls(NamedTuple):
    """The function that is called, and the number of threads or tasks that call it."""

    work: Callable[[], Work]
    callers: int = 1

    def zyre_serve(self) -> None:
        node = server()
        node.function(self.work().function)
        ready()
        node.run()

    def zyre_call(self) -> None:
        arguments, node = self.work().arguments, client()
        repeat(lambda: lambda: node.call("work", *arguments), self.callers)

    async def zyre_serve_in_tasks(self) -> None:
        function = self.work().function

        async def work(x: int, y: int) -> int:
            return function(x, y)

        async with zyre.AsyncNode("server 0") as node:
            node.function(work)
            ready()
            await node.run()

    async def zyre_call_in_tasks(self) -> None:
        arguments = self.work().arguments
        async with async_client() as node:
            await repeat_in_tasks(lambda: node.call("work", *arguments), self.callers)

    def pyro_serve(self) -> None:
        answer = self.work().answer
        pyro_serve(work=lambda _, request: answer(request))

    def pyro_call(self) -> None:
        work = self.work()

        def connect() -> Callable[[], object]:
            remote = _pyro_proxy().work  # each thread needs its own connection
            return lambda: decode(remote(work.write(work.arguments)))

        repeat(connect, self.callers)

    def zenoh_serve(self) -> None:
        answer, session = self.work().answer, zenoh_session("listen")
        queries = session.declare_queryable("work")
        ready()
        for query in queries:
            with query:
                query.reply("work", answer(query.payload.to_bytes()))

    def zenoh_call(self) -> None:
        import zenoh

        work, session = self.work(), zenoh_session("connect")
        get = session.declare_querier("work", express=True, consolidation=zenoh.ConsolidationMode.NONE).get
        repeat(
            lambda: lambda: decode(get(payload=work.write(work.arguments)).recv().ok.payload.to_bytes()), self.callers
        )

    def grpc_serve(self) -> None:
        import grpc

        answer = self.work().answer
        methods = {"work": grpc.unary_unary_rpc_method_handler(lambda request, _: answer(request))}
        provider = grpc.server(ThreadPoolExecutor(8), [grpc.method_handlers_generic_handler("bench", methods)])
        provider.add_insecure_port(f"{ADDRESS}:{PORT}")
        provider.start()
        ready()
        rest()

    def grpc_call(self) -> None:
        import grpc

        work, remote = self.work(), grpc.insecure_channel(f"{ADDRESS}:{PORT}").unary_unary("/bench/work")
        repeat(lambda: lambda: decode(remote(work.write(work.arguments))), self.callers)

    async def nats_serve(self) -> None:
        import nats

        answer, link = self.work().answer, await nats.connect(f"nats://{ADDRESS}:{PORT}")

        async def reply(message: Any) -> None:
            await message.respond(answer(message.data))

        await link.subscribe("work", cb=reply)
        await link.flush()
        ready()
        await asyncio.Event().wait()

    async def nats_call(self) -> None:
        import nats

        work, link = self.work(), await nats.connect(f"nats://{ADDRESS}:{PORT}")

        async def call() -> object:
            return decode((await link.request("work", work.write(work.arguments), timeout=5)).data)

        await repeat_in_tasks(call, self.callers)


# -- objects -----------------------------------------------------------------------------------------------------------


class Adder:
    def work(self, x: int, y: int) -> int:
        return x + y


def zyre_offer_object() -> None:
    node = server()
    node.object(Adder())
    ready()
    node.run()


def zyre_call_method() -> None:
    adder = client().remote(Adder)
    repeat(lambda: lambda: adder.work(1, 2))


# -- generators --------------------------------------------------------------------------------------------------------


def _drain(call: Callable[[int], Iterable[object]]) -> None:
    assert list(call(20)) == list(lines(20))
    stopwatch = Stopwatch()
    stopwatch.finish(sum(1 for _ in call(_LINES)))


def zyre_offer_lines() -> None:
    node = server()
    node.function(lines)
    ready()
    node.run()


def zyre_read_lines() -> None:
    node = client()
    _drain(lambda count: node.call("lines", count))


def zenoh_offer_lines() -> None:
    session = zenoh_session("listen")
    queries = session.declare_queryable("lines")
    ready()
    for query in queries:
        with query:
            key = query.key_expr
            for line in lines(decode(query.payload.to_bytes())):
                query.reply(key, encode(line))


def zenoh_read_lines() -> None:
    import zenoh

    session = zenoh_session("connect")
    get = session.declare_querier("lines", consolidation=zenoh.ConsolidationMode.NONE, timeout=60).get
    _drain(lambda count: (decode(reply.ok.payload.to_bytes()) for reply in get(payload=encode(count))))
