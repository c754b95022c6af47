"""Many pages on bad connections, with real sockets: ``python -m tests.web.cuts --guests 100 --messages 10000``.

Each page reads the messages of one node. It loses its connection at random moments, and continues with the number of
the last frame that it has seen. Prints how many messages were lost or repeated, and how many pages had to start over.
"""

import argparse
import asyncio
import json
import random
import threading
import time

from websockets.asyncio.client import connect
from websockets.exceptions import ConnectionClosed

import zyre
import zyre.web
from tests.support.patience import patience


class Page:
    """One page: its number of the last frame, and the messages that it has read."""

    def __init__(self, number, url, key):
        self.hello = {"type": "hello", "guest": f"{number:032x}", "key": key, "name": f"page {number}", "page": "1"}
        self.url = url
        self.seen = 0
        self.read = []
        self.resets = 0

    async def follow(self, cuts, messages):
        """Read until the last message, and drop the connection at these parts of the way."""
        while not self.read or self.read[-1] < messages - 1:
            limit = cuts.pop(0) * messages if cuts else messages
            async with connect(self.url, proxy=None, max_queue=4, open_timeout=120) as socket:
                await socket.send(json.dumps({**self.hello, "seen": self.seen}))
                try:
                    await self._read_until(socket, limit, messages)
                except ConnectionClosed:
                    pass
                socket.transport.abort()  # without a goodbye, as when a phone loses its network

    async def _read_until(self, socket, limit, messages):
        async for text in socket:
            frame = json.loads(text)
            if frame["type"] == "welcome":
                if frame["fresh"]:
                    self.resets += self.seen > 0
                    self.seen = 0
            elif frame["type"] != "ack":
                self.seen += 1
            if frame["type"] == "shout":
                self.read.append(int(frame["content"][0]))
                if self.read[-1] >= min(limit, messages - 1):
                    return
                if len(self.read) % 32 == 0:
                    await socket.send(json.dumps({"type": "ack", "seen": self.seen}))


def run(guests, cuts, messages, rate, seed=0):
    """Return the pages after all have read the last message."""
    entropy = random.Random(seed)
    with zyre.Node("teacher", groups=["CLASS"]) as node, zyre.web.serve(node, groups=["CLASS"]) as site:
        key = site.url.partition("#")[2]
        pages = [Page(number, f"ws://127.0.0.1:{site.port}/zyre.ws", key) for number in range(1, guests + 1)]
        done = threading.Event()

        async def follow_all():
            plans = [sorted(entropy.random() for _ in range(cuts)) for _ in pages]
            await asyncio.gather(*(page.follow(plan, messages) for page, plan in zip(pages, plans, strict=True)))

        def read():
            asyncio.run(follow_all())
            done.set()

        thread = threading.Thread(target=read, daemon=True)
        thread.start()
        while len(node.guests) < guests:
            time.sleep(0.05)
        begun = time.monotonic()
        for number in range(messages):
            node.shout("CLASS", str(number))
            time.sleep(max(0.0, begun + number / rate - time.monotonic()))
        assert done.wait(patience(60.0) + messages / rate), "a page did not read the last message"
        thread.join()
    return pages


def main():
    """Run one measurement from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in {"guests": 100, "cuts": 20, "messages": 10_000, "rate": 60}.items():
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    pages = run(options.guests, options.cuts, options.messages, options.rate)
    every = list(range(options.messages))
    lost = sum(len(set(every) - set(page.read)) for page in pages)
    repeated = sum(len(page.read) - len(set(page.read)) for page in pages)
    unordered = sum(page.read != sorted(page.read) for page in pages)
    print(f"{lost} lost, {repeated} repeated, {unordered} out of order, {sum(page.resets for page in pages)} resets")


if __name__ == "__main__":
    main()
