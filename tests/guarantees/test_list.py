"""Each absolute word in the manual's sections of guarantees has a test with real processes."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
_HERE = "guarantees/test_real_processes.py"
#: For the beginning of each such line, the file below ``tests``, and the beginning of the test's name.
TESTS = {
    "- **The time is corrected": (_HERE, "test_the_clock"),
    "| a node restarts, with or without a store": (_HERE, "test_edits"),
    "- A writer that restarts": (_HERE, "test_records"),
    "- An agreed record": (_HERE, "test_records"),
    "- An update of a key that the node": ("state/test_updates.py", "test_updates_of_a_missing_key"),
    "| two leaders": (_HERE, "test_leaders"),
    "| terms that one node sees": (_HERE, "test_leaders"),
    "- **A backup of the issuer's store": (_HERE, "test_no_job"),
    "| never skipped": (_HERE, "test_reliable"),
    "| the last frame": (_HERE, "test_reliable"),
    "- If two guests write the same key": ("web/stores/test_shared_rules.py", "test_a_lost_update_is_reported"),
    "If the server is down": ("bridge/nats/test_bridge.py", "test_messages_wait_for_a_server_that_restarts"),
    "Other nodes can restrict": ("share/programs/test_subfolders_and_modes.py", "test_a_key_is_never_more_open"),
    "A copy is never more open": ("files/test_copies.py", "test_copies_are_as_closed"),
}
_SECTION = re.compile(
    r"^#+ [^\n]*(?:[Gg]uarantee|Promises|Rules|Failures).*?(?=^##? |^\*\*Not guaranteed|\Z)", re.M | re.S
)


def test_each_absolute_word_has_its_test():
    sections = [
        section for page in (ROOT / "docs").rglob("*.md") for section in _SECTION.findall(page.read_text("utf-8"))
    ]
    unwrapped = "\n".join(sections).replace("\n  ", " ")  # one line for each item of a list
    lines = re.findall(r"^.*\b(?:never|always|exactly once)\b.*$", unwrapped, re.M)
    assert [line for line in lines if not line.startswith(tuple(TESTS))] == []
    assert [start for start in TESTS if not any(line.startswith(start) for line in lines)] == []
    for path, name in TESTS.values():
        assert f"def {name}" in (ROOT / "tests" / path).read_text("utf-8")
