"""Commands name the nodes on which zyre must be upgraded."""

import pytest

from tests.cli.command import run_among
from tests.compatibility.old_nodes.other_process import NOTICES

#: The commands get their notice from one function, so one protocol is enough.
pytestmark = [pytest.mark.slow, pytest.mark.parametrize("process", [min(NOTICES)], indirect=True)]


@pytest.mark.parametrize(
    ("words", "code"),
    [
        ("peers --wait 0.1", 0),
        ("top --once", 0),
        ("logs --no-follow", 1),
        ("collect FILE --next 0", 1),
        ("doctor --seconds 0.5", 1),
        *(
            pytest.param(words, 1, marks=pytest.mark.full)
            for words in (
                "logs --no-follow OTH*",
                "doctor --seconds 0.5 other",
                "state LAB --timeout 0.3",
                "log LAB --timeout 0.3",
                "clock --wait 0.3",
                "call",
                "call add 1 2 --timeout 0.3",
                "jobs list LAB --timeout 0.3",
                "send FILE other",
            )
        ),
    ],
)
def test_a_command_says_where_to_upgrade(words, code, other, port, tmp_path):
    if words.startswith("send"):
        (tmp_path / "file").write_text("film")
    arguments = [tmp_path / "file" if word == "FILE" else word for word in words.split()]
    ended, lines, error = run_among(1, *arguments, "--interface", "lo", "--port", port)
    assert other.notice in " ".join(" ".join([*lines, error]).split())
    assert ended == code
