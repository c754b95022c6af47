"""How closely two browsers act at one moment of ``room.clock``: ``python -m bench.pages.flash``.

Two processes of Chromium join one node. The clock of one is wrong by 90 seconds. Each has a connection that delays
all data like a quiet Wi-Fi: by 1 to 6 ms, and one piece in twenty by 50 ms more. Both change their colour at the same
moments. The time is taken from the computer's clock in the function of ``at``, and in the next frame of the screen.
"""

from __future__ import annotations

import argparse
import random
import socket
import tempfile
import threading
import time
from contextlib import ExitStack, suppress
from pathlib import Path

from examples.wishes.browser import Browser

import zyre
import zyre.web

#: Seconds until the first flash. A new browser keeps all processors busy for a moment.
SETTLING = 5.0
PAGE = """<!doctype html><body><script type="module">
  const real = Date.now, skew = Number(location.search.slice(1));
  const time = () => performance.timeOrigin + performance.now();
  Date.now = () => real() + skew;
  const room = (window.room = await (await import("./zyre.js")).join());
  window.times = [];
  window.flash = (moment) => room.clock.at(moment, () => {
    const called = time();
    document.body.style.background = times.length % 2 ? "black" : "white";
    requestAnimationFrame(() => times.push([called, time()]));
  });
</script>"""


def _carry(source: socket.socket, target: socket.socket, chance: random.Random) -> None:
    with suppress(OSError), target:
        while data := source.recv(1 << 16):
            time.sleep(chance.uniform(0.001, 0.006) + 0.05 * (chance.random() < 0.05))
            target.sendall(data)


def _relay(listener: socket.socket, port: int) -> None:
    chance = random.Random(1)
    with suppress(OSError):
        while True:
            ends = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
            for source, target in (ends, ends[::-1]):
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=_carry, args=(source, target, chance), daemon=True).start()


def measure(flashes: int) -> tuple[list[float], list[float], float]:
    """Return the sorted distances of the calls and of the frames, and the larger error bound, in milliseconds."""
    with ExitStack() as stack:
        file = Path(stack.enter_context(tempfile.TemporaryDirectory()), "flash.html")
        file.write_text(PAGE)
        node = stack.enter_context(zyre.Node("bench", interface="lo", port=0))
        site = stack.enter_context(zyre.web.serve(node, file, key="bench", port=0))
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        threading.Thread(target=_relay, args=(listener, site.port), daemon=True).start()
        place = f"http://127.0.0.1:{listener.getsockname()[1]}"
        pages = [stack.enter_context(Browser()).open(f"{place}/?{skew}#bench") for skew in (0, 90_000)]
        for page in pages:
            page.until("window.flash && room.clock.error < Infinity")
        moments = [node.clock.now() + SETTLING + number * 0.207 for number in range(flashes)]
        for page in pages:
            page.run(f"{moments}.forEach(flash)")
        node.clock.sleep_until(moments[-1])
        for page in pages:
            page.until(f"times.length === {flashes}")
        pairs = list(zip(*(page.run("times") for page in pages), strict=True))
        calls, frames = (sorted(abs(one[part] - other[part]) for one, other in pairs) for part in (0, 1))
        return calls, frames, 1000 * max(page.run("room.clock.error") for page in pages)


def main() -> None:
    """Print the distances."""
    parser = argparse.ArgumentParser(prog="python -m bench.pages.flash", description=__doc__.partition("\n")[0])
    parser.add_argument("--flashes", type=int, default=100)
    calls, frames, error = measure(parser.parse_args().flashes)
    for name, times in (("calls", calls), ("frames", frames)):
        middle, close = times[len(times) // 2], sum(distance <= 20 for distance in times)
        print(
            f"{name:<7} median {middle:4.1f} ms apart   most {times[-1]:4.1f} ms   {close} of {len(times)} within 20 ms"
        )
    print(f"room.clock.error is {error:.1f} ms")


if __name__ == "__main__":
    main()
