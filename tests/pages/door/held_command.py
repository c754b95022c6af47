"""A command for a door that runs until the test lets it end."""

from concurrent.futures import ThreadPoolExecutor

import httpx

from tests.support.nodes import until


class HeldCommand:
    """Records the name of each guest. For Mia, it waits for at most a minute."""

    def __init__(self, folder):
        self._log, self._end = folder / "runs", folder / "end"
        self._log.touch()
        wait = f"for n in $(seq 300); do test -e {self._end} && break; sleep 0.2; done"
        self.text = f'echo "$ZYRE_GUEST_NAME" >> {self._log}; if test "$ZYRE_GUEST_NAME" = Mia; then {wait}; fi'

    @property
    def runs(self):
        return self._log.read_text().split()

    def kill_during(self, door, tap):
        """Kill the door while the command runs for Mia's ``tap``."""
        with ThreadPoolExecutor(1) as pool:
            answer = pool.submit(tap)
            until(lambda: "Mia" in self.runs)
            door.process.kill()
            self._end.touch()
            door.end()
            assert isinstance(answer.exception(), httpx.TransportError)
