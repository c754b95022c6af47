"""Calls in asyncio and trio."""

import asyncio
import functools
import threading
from contextlib import asynccontextmanager, suppress

import pytest
import trio

import zyre
from tests.peers.harness import unused_port
from tests.requests.test_requests import PATIENT, notice_stop
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import DeafPeer, meeting, until
from tests.support.patience import PATIENCE
from zyre import AsyncNode, Enter, NodeConfig
from zyre.services.runtime import runtime_of

pytestmark = pytest.mark.lan


@pytest.fixture(params=LOOPS)
def loop(request):
    value = request.param
    return value


@asynccontextmanager
async def pair(config=PATIENT):
    """A Node and an AsyncNode that have met and are in one group."""
    port = unused_port()
    with meeting("alice", port=port, groups=["G"], config=PATIENT) as alice:
        async with AsyncNode("bob", port=port, interface="lo", groups=["G"], config=config) as bob:
            await loops.expect(bob, Enter)
            await loops.expect(bob, zyre.Join)
            until(lambda: bob.uuid in alice.peers_in("G"))
            yield alice, bob


class TestAsking:
    async def test_ask_and_get_an_answer(self, loop):
        async with pair() as (alice, bob):
            alice.service("add", codec="json")(lambda request: sum(request.json()))
            for number in range(50):
                assert (await bob.request(alice, "add", [number, 1], codec="json")).json() == number + 1
            answers = bob.ask("G", "add", [1], codec="json")
            assert [reply.json() async for reply in answers] == [1]
            assert [reply async for reply in answers] == []
            async with bob.ask("G", "add", [2], codec="json", quorum=1) as again:
                assert len(await again.all()) == 1

    async def test_errors(self, loop):
        async with pair() as (alice, bob):
            release = threading.Event()
            alice.service("slow")(lambda request: release.wait(PATIENCE) and None)
            with pytest.raises(zyre.NoSuchService):
                await bob.request(alice, "none")
            with pytest.raises(zyre.RequestTimeout):
                await bob.request(alice, "slow", timeout=0.01)
            with pytest.raises(zyre.NoQuorum):
                await bob.ask("G", "slow", quorum=1, timeout=0.01).all()
            with pytest.raises(zyre.NoQuorum):
                await bob.ask("G", "slow", quorum=2).all()
            with pytest.raises(zyre.PeerGone):
                await bob.request("0" * 32, "slow")

            running = []

            @alice.service("endless")
            def endless(request):
                running.append(request)
                until(lambda: request.cancelled)

            async def ask():
                with pytest.raises(zyre.PeerGone):
                    await bob.request(alice, "endless", timeout=100)

            async def stop():
                while not running:
                    await loop.pause()
                alice.stop(timeout=0.5)
                release.set()

            await loop.together(ask, stop)

    async def test_cancelling_informs_the_asked_peers(self, loop):
        async with pair() as (alice, bob):
            running = []

            @alice.service("slow")
            def slow(request):
                running.append(request)
                until(lambda: request.cancelled)

            await loop.cancelled_when(lambda: bob.request(alice, "slow", timeout=100), lambda: running)
            await loop.cancelled_when(lambda: bob.ask("G", "slow", timeout=100).all(), lambda: running[1:])
            until(lambda: alice.statistics().calls == {"cancelled": 2})
            assert bob.statistics().calls == {"asked": 2, "unanswered": 2}
            assert len(runtime_of(bob).calls._asking) == 0

    async def test_stopping_ends_the_waiting(self, loop):
        async with pair() as (alice, bob):
            release = threading.Event()
            alice.service("slow")(lambda request: release.wait(PATIENCE) and None)

            async def ask():
                with pytest.raises(zyre.NodeStopped):
                    await bob.request(alice, "slow", timeout=100)

            async def iterate():
                with pytest.raises(zyre.NodeStopped):
                    await bob.ask("G", "slow", timeout=100).all()

            async def stop():
                while len(runtime_of(alice).calls._serving) < 2:
                    await loop.pause()
                await bob.stop()
                release.set()

            runtime_of(alice).calls  # noqa: B018
            await loop.together(ask, iterate, stop)

    async def test_a_full_queue(self, loop):
        timing = zyre.Timing(send_patience=1000, expired=1000, unreachable=2000)  # the peer must outlast the test
        config = NodeConfig(limits=zyre.Limits(link_messages=2), timing=timing)
        async with pair(config) as (_, bob):
            with DeafPeer(bob) as deaf:
                await loops.expect(bob, Enter, name="deaf")
                for _ in range(30):
                    with pytest.raises(zyre.RequestTimeout):
                        await bob.request(deaf.uuid, "add", bytes(1 << 20), timeout=0.001)


class TestServing:
    async def test_coroutine_functions_run_in_the_loop_beside_one_another(self, loop):
        async with pair() as (alice, bob):
            here, waiting = threading.get_ident(), [0]

            @bob.service("meet")
            async def meet(request):
                assert threading.get_ident() == here
                waiting[0] += 1
                while waiting[0] < 3:
                    await loop.pause()
                return "met"

            class Callable:
                async def __call__(self, request):
                    return request.content[0]

            bob.service("object")(Callable())
            bob.service("partial")(functools.partial(Callable.__call__, None))
            bob.service("plain")(lambda request: threading.current_thread().name)
            asked = [threading.Thread(target=lambda: alice.request(bob, "meet", timeout=PATIENCE)) for _ in range(3)]
            for thread in asked:
                thread.start()
            while any(thread.is_alive() for thread in asked):
                await loop.pause()
            for name, content in (("object", b"x"), ("partial", b"x"), ("plain", b"zyre-service")):
                assert await in_thread(loop, lambda name=name: alice.request(bob, name, "x").content) == (content,)
            assert bob.statistics().calls == {"served": 6}

    @pytest.mark.parametrize("error", [TimeoutError("not ours"), pytest.fail.Exception("not ours")])
    async def test_exceptions_arrive_as_text(self, loop, error, caplog):
        async with pair() as (alice, bob):

            @bob.service("fail")
            async def fail(request):
                await loop.pause()
                raise error

            with pytest.raises(zyre.ServiceError, match="not ours"):
                await in_thread(loop, lambda: alice.request(bob, "fail"))

    @pytest.mark.parametrize("how", ["time", "gone", "stop"])
    async def test_unwanted_tasks_are_cancelled(self, loop, how):
        """A task is cancelled after its timeout, when the caller leaves, and when its own node stops."""
        async with pair() as (alice, bob):
            ended = []

            @bob.service("slow")
            async def slow(request):
                ended.append("begun")
                try:
                    await loop.pause(1000)
                finally:
                    ended.append("ended")

            def ask():
                timeout, expired = 0.05 if how == "time" else 100.0, 0
                while not ended:  # a request that times out before it has begun is dropped
                    with pytest.raises((zyre.RequestTimeout, zyre.NodeStopped, zyre.PeerGone)):
                        alice.request(bob, "slow", timeout=timeout)
                    timeout, expired = 2 * timeout, expired + 1
                    until(lambda expired=expired: ended or bob.statistics().calls.get("expired") == expired)

            thread = threading.Thread(target=ask)
            thread.start()
            while not ended:
                await loop.pause()
            if how == "gone":
                alice.stop()
            if how == "stop":
                await bob.stop(timeout=0.5)
            while len(ended) < 2 or thread.is_alive():
                await loop.pause()
            while not bob.statistics().calls.get("cancelled"):
                await loop.pause()
            assert {**bob.statistics().calls, "expired": 0} == {"cancelled": 1, "expired": 0}

    async def test_at_once_limits_running_tasks(self, loop):
        async with pair() as (alice, bob):
            running = [0, 0]

            @bob.service("one", at_once=1)
            async def one(request):
                running[0] += 1
                running[1] = max(running)
                await loop.pause()
                running[0] -= 1

            threads = [threading.Thread(target=lambda: alice.request(bob, "one", timeout=PATIENCE)) for _ in range(5)]
            for thread in threads:
                thread.start()
            while any(thread.is_alive() for thread in threads):
                await loop.pause()
            assert running == [0, 1]

    def test_the_loop_may_end_first(self, loop):
        """Requests that wait for a closed event loop get no reply, and cause no error."""
        ended = []

        async def main():
            async with pair() as (alice, bob):

                @bob.service("slow")
                async def slow(request):
                    ended.append("begun")
                    await loop.pause(1000)

                def ask():
                    with pytest.raises((zyre.PeerGone, zyre.NodeStopped)):
                        alice.request(bob, "slow", timeout=PATIENCE)
                    ended.append("gone")

                threading.Thread(target=ask).start()
                while not ended:
                    await loop.pause()
                await bob.stop(timeout=0.5)

        loop.run(main)
        until(lambda: ended == ["begun", "gone"])


async def test_a_node_that_stops_still_replies(loop, monkeypatch):
    stopping = notice_stop(monkeypatch)
    replies = []
    async with pair() as (alice, bob):
        begun = threading.Event()

        @bob.service("bye")
        async def bye(request):
            begun.set()
            while not stopping.is_set():
                await loop.pause()
            return "bye"

        asking = threading.Thread(target=lambda: replies.append(alice.request(bob, "bye", timeout=PATIENCE).text))
        asking.start()
        while not begun.is_set():
            await loop.pause()
        await bob.stop(2 * PATIENCE)
        while asking.is_alive():
            await loop.pause()
    assert replies == ["bye"]


@pytest.mark.parametrize("timeout", [0.0, 0.001])
def test_services_run_in_the_next_event_loop(loop, timeout):
    """Regression test: they ran in the first one only. A program that called ``asyncio.run`` twice did not answer."""

    async def serve():
        with suppress(zyre.RecvTimeout):  # waits in this event loop
            while True:
                await bob.recv(timeout=timeout)
        reply = await in_thread(loop, lambda: alice.request(bob, "double", "2", timeout=PATIENCE))
        assert reply.text == "4"

    port = unused_port()
    bob = AsyncNode("bob", port=port, interface="lo")

    @bob.service("double")
    async def double(request):
        await loop.pause()
        return str(2 * int(request.text))

    with meeting("alice", port=port) as alice:
        loop.run(bob.start)
        until(lambda: bob.uuid in alice.peers)
        loop.run(serve)
        loop.run(serve)
        loop.run(bob.stop)


def test_requests_may_wait_while_trio_ends():
    """The node was not stopped before. No further task can be started then, which was an internal error of trio."""

    async def main():
        @bob.service("one", at_once=1)
        async def one(request):
            await trio.sleep(1000)

        await bob.start()
        until(lambda: bob.uuid in alice.peers)
        for thread in threads:
            thread.start()
        while len(runtime_of(bob).calls._serving) < len(threads):
            await trio.sleep(0.001)

    def ask():
        with pytest.raises(zyre.PeerGone):
            alice.request("bob", "one", timeout=1000)

    port = unused_port()
    threads = [threading.Thread(target=ask) for _ in range(3)]
    bob = AsyncNode("bob", port=port, interface="lo")
    with meeting("alice", port=port) as alice:
        trio.run(main)
        bob._host.stop(PATIENCE)
        for thread in threads:
            thread.join(PATIENCE)


async def test_a_service_that_calls_sys_exit_does_not_end_the_program(loop, caplog):
    """In asyncio, one request with wrong arguments ended the event loop."""
    async with pair() as (alice, bob):

        @bob.service("render")
        async def render(request):
            if request.text == "wrong":
                raise SystemExit("usage: render SCENE")
            return "picture"

        with pytest.raises(zyre.ServiceError, match="usage: render SCENE"):
            await in_thread(loop, lambda: alice.request(bob.uuid, "render", "wrong", timeout=PATIENCE))
        reply = await in_thread(loop, lambda: alice.request(bob.uuid, "render", "kitchen", timeout=PATIENCE))
        assert reply.text == "picture"


def test_a_service_that_awaits_a_cancelled_task_has_failed(caplog):
    async def main():
        async with AsyncNode("bob", port=port, interface="lo") as bob:

            @bob.service("wait")
            async def wait(request):
                task = asyncio.create_task(asyncio.sleep(1000))
                task.cancel()
                await task

            until(lambda: bob.uuid in alice.peers)
            with pytest.raises(zyre.ServiceError, match="a task that was cancelled"):
                await asyncio.to_thread(alice.request, bob, "wait", timeout=PATIENCE)

    port = unused_port()
    with meeting("alice", port=port) as alice:
        asyncio.run(main())


async def in_thread(loop, job):
    """Run ``job`` in a thread while the event loop continues; return its result, or raise its exception."""
    outcome = []

    def work():
        try:
            outcome.append((job(), None))
        except Exception as error:
            outcome.append((None, error))

    thread = threading.Thread(target=work)
    thread.start()
    while not outcome:
        await loop.pause()
    thread.join()
    result, error = outcome[0]
    if error is not None:
        raise error
    return result
