"""What only the client for C has: a platform that can be replaced, no heap, and a parser that we must fuzz."""

import json
import subprocess
from decimal import Decimal

import pytest

from tests.devices.boards import ROOT
from tests.devices.clients.puppets import HERE, SANITIZERS, compile_c
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.slow

#: All that the client may need of the C library without POSIX. None of these functions allocates memory.
STRING_FUNCTIONS = "memcpy memmove memset strchr strcmp strcpy strcspn strlen strncmp strpbrk strspn strtol"


@pytest.fixture(scope="module")
def own_platform(tmp_path_factory):
    """Runs own_platform.c, and returns its lines."""
    program = compile_c(tmp_path_factory.mktemp("c") / "own_platform", *SANITIZERS, HERE / "own_platform.c")

    def run(*arguments, timeout=3 * PATIENCE):
        output = subprocess.check_output([program, *arguments], encoding="utf-8", timeout=timeout)
        return [line.strip() for line in output.splitlines()]

    return run


def test_the_file_is_short_and_needs_neither_a_heap_nor_a_system(tmp_path):
    lines = (ROOT / "c/zyre.h").read_text("utf-8").splitlines()
    assert len(lines) < 900
    assert max(map(len, lines)) <= 120
    (tmp_path / "all.c").write_text('#define ZYRE_NO_POSIX\n#include "zyre.h"\n')
    options = ["-O2", "-fkeep-inline-functions", "-fno-builtin", "-fno-stack-protector", "-U_FORTIFY_SOURCE", "-c"]
    compiled = compile_c(tmp_path / "all.o", *options, tmp_path / "all.c")
    needed = {line.split()[-1] for line in subprocess.check_output(["nm", "-u", compiled], text=True).splitlines()}
    assert {"strlen"} <= needed <= set(STRING_FUNCTIONS.split())


def test_it_runs_on_a_platform_of_its_own_and_passes_the_key_on(own_platform):
    connect, hello, *lines = own_platform("talk")
    assert connect == "connect 192.0.2.1 0123456789abcdef0123456789abcdef"
    assert json.loads(hello.removeprefix("send"))["ticket"] == "TICKET"
    assert lines[:12] == [
        r'send {"type":"shout","group":"caf\u00e9","n":1,"sizes":[1]}1',  # the topic was not UTF-8
        'send {"type":"ack","seen":6}',
        "change light true",
        'send {"type":"ack","seen":7}',
        r'news éve {"a":[1,"\n"]}',
        'send {"type":"ack","seen":8}',
        r'send {"type":"request","n":2,"id":2,"timeout":2,"service":"ask","sizes":[23]}["\ud83d\ude00",-2.5e3]',
        'send {"type":"answer","id":5,"n":3,"sizes":[2]}42',
        'send {"type":"ack","seen":9}',
        "problem one is lost",
        'send {"type":"ack","seen":10}',
        "problem good night",
    ]


@pytest.mark.parametrize("key", ["0123456789abcdef0123456789abcde.TICKET", "0123456789abcdef0123456789abcdefTICKET"])
def test_a_mistyped_key_is_never_sent_even_if_the_program_ignores_the_failure(own_platform, key):
    lines = own_platform("key", key)
    assert lines[:2] == ["failure the key is not a device's key", "problem the key is not a device's key"]
    assert [line for line in lines if not line.startswith(("failure", "problem"))] == []


def test_an_integer_is_read_exactly_or_not_at_all(own_platform):
    fitting = ["0", "-0.0", "-7.9", "5.5e-17", "0.00001", "1e16", "1E+16", "1.8e18", "-12.5e1", "125e-1", "0.001e3"]
    fitting += [str(2**53 + 1), str(2**63 - 1), str(-(2**63)), " 4"]
    assert own_platform("integer", *fitting) == [str(int(Decimal(text))) for text in fitting]
    assert own_platform("integer", "0e" + "9" * 30, "1e-" + "9" * 30, "3,4e2") == ["0", "0", "3"]
    others = [str(2**63), str(-(2**63) - 1), "1e19", "1e" + "9" * 30, "", "-", '"1"', "null"]
    assert own_platform("integer", *others) == ["404"] * len(others)


def test_strings_are_decoded_and_encoded_as_in_python(own_platform):
    texts = ["", 'a"\\/\b\f\n\r\t\x01\x7f', "é\u07ff\u0800€\uffff😀\U0010ffff", "x" * 31]
    encoded = [json.dumps(text, ensure_ascii=is_ascii) for is_ascii in (True, False) for text in texts]
    assert [json.loads(line) for line in own_platform("text", *encoded)] == 2 * texts
    invalid = ["7", '"open', r'"\x"', r'"\u12"', r'"\u0000"', r'"\ud83d"', r'"\ude00\ude00"', json.dumps("x" * 32)]
    assert own_platform("text", *invalid) == ["invalid"] * len(invalid)


@pytest.mark.parametrize(
    ("seed", "rounds"), [(1, 10_000), pytest.param(2, 500_000, marks=[pytest.mark.full, pytest.mark.timeout(900)])]
)
def test_damaged_records_crash_nothing(own_platform, seed, rounds):
    (handler_runs,) = own_platform("fuzz", str(seed), str(rounds), timeout=3 * PATIENCE + rounds / 1000)
    assert int(handler_runs) > rounds / 2  # so the damage leaves enough intact to reach the handlers
