"""A command that waits for members names the unpaired nodes long before its timeout."""

import pytest

from tests.cli.command import Command
from tests.support.nodes import in_threads

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    "words",
    [
        "state SHOW --timeout 600",
        "log SHOW --timeout 600",
        "jobs list SHOW --timeout 600",
        "clock --wait 600",
        "jobs work SHOW -- cat",
    ],
)
def test_the_remedy_comes_while_the_command_waits(home, stranger, port, words):
    stranger("box").jobs("SHOW")
    before, separator, program = words.partition(" -- ")
    place = ("--interface", "lo", "--port", port)
    with Command(*before.split(), *place, *(separator + program).split()) as command:
        (line,) = in_threads(command.process.stderr.readline)
    assert b"'box' is here but not paired; run `zyre pair` on both" in line
