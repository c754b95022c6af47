"""``zyre invite`` and ``zyre enroll`` as users run them: two processes, a code, and then two connected nodes."""

import json
import re
import subprocess
import sys

import pytest

import zyre
from tests.cli.command import Command
from tests.peers.harness import unused_port
from tests.support.nodes import expect
from tests.support.patience import PATIENCE
from zyre.cli.common.errors_and_exit_codes import ExitCode

pytestmark = [pytest.mark.lan, pytest.mark.slow]


def zyre_command(*arguments, code=""):
    done = subprocess.run(
        [sys.executable, "-m", "zyre", *map(str, arguments)],
        input=code, capture_output=True, text=True, timeout=PATIENCE, check=False,
    )  # fmt: skip
    return done.returncode, done.stdout, done.stderr


@pytest.fixture
def first(tmp_path):
    assert zyre_command("keys", "authority", "--membership", tmp_path / "lab", "--node", "first")[0] == 0
    return tmp_path / "lab"


@pytest.mark.full
def test_invited_machine_enrolls_and_connects(first, tmp_path):
    port, second = unused_port(), tmp_path / "second"
    with Command("invite", "--membership", first, "--interface", "va", "--port", port) as inviting:
        code = inviting.wait_for("^code: ").removeprefix("code: ")
        enrolling = ("enroll", "--membership", second, "--name", "second", "--port", port)
        other = "actor" if not code.endswith("actor") else "acorn"
        status, said, wrong = zyre_command(*enrolling, code=re.sub(r"-[a-z]+$", f"-{other}", code) + "\n")
        assert (status, said, second.exists()) == (ExitCode.NO_RESULT, "", False)
        assert "ask for a new one" in wrong
        assert other not in wrong
        status, said, wrong = zyre_command(*enrolling, "--json", code=code.upper().replace("-", " ") + "\n")
        assert (status, wrong) == (0, "")
        assert json.loads(said)["name"] == "second"
        inviting.wait_for("second is now a member of lab")
        assert inviting.end() == (0, "")
    status, _, wrong = zyre_command(*enrolling, code=code)
    assert (status, "--renew" in wrong) == (ExitCode.USAGE, True)
    with (
        zyre.Node("first", membership=first, interface="va", port=port) as one,
        zyre.Node("second", membership=second, interface="va", port=port) as two,
    ):
        expect(one, zyre.Enter, peer=two.uuid)
        expect(two, zyre.Enter, peer=one.uuid)
        one.whisper(two.uuid, "hello")
        expect(two, zyre.Whisper, content=(b"hello",))


@pytest.mark.full
def test_a_renewed_machine_keeps_its_name(first, tmp_path):
    """Regression test: it asked for its host name, so the cluster got another member, and the former key stayed."""
    membership, port = ("--membership", tmp_path / "second"), unused_port()
    for renew in ((), ("--renew",)):
        with Command("invite", "--membership", first, "--interface", "va", "--port", port, *renew) as inviting:
            code = inviting.wait_for("^code: ").removeprefix("code: ")
            name = () if renew else ("--name", "kitchen")
            status, said, wrong = zyre_command("enroll", *membership, "--port", port, *renew, *name, code=code + "\n")
            assert (status, wrong) == (0, "")
            assert "'kitchen'" in said
            assert inviting.end() == (0, "")


@pytest.mark.full
def test_mistakes_are_explained(first, tmp_path):
    new = tmp_path / "new"
    status, _, wrong = zyre_command("invite", "--membership", first, "--timeout", "0.1", "--interface", "va")
    assert (status, "no computer used the invitation" in wrong) == (ExitCode.NO_RESULT, True)
    status, _, wrong = zyre_command("invite", "--membership", new)
    assert (status, "zyre keys authority" in wrong) == (ExitCode.USAGE, True)
    status, _, wrong = zyre_command("enroll", "--membership", new, code="seven nuts\n")
    assert (status, "a number and two words" in wrong) == (ExitCode.USAGE, True)
    status, _, wrong = zyre_command("enroll", "--membership", new, "--timeout", "0.1", code="7-walnut-copper\n")
    assert (status, "--host" in wrong) == (ExitCode.NO_RESULT, True)
    status, _, wrong = zyre_command("enroll", "--membership", new, "--host", "10.77.0.1:1", code="7-walnut-copper\n")
    assert (status, "cannot be reached" in wrong) == (ExitCode.SYSTEM_FAILURE, True)
    status, _, wrong = zyre_command("enroll", "--membership", first, "--renew", code="7-walnut-copper\n")
    assert (status, "the authority itself" in wrong) == (ExitCode.USAGE, True)
    assert not new.exists()
