"""Each change of behaviour in docs/compatibility.md has its verdict. A change without one is a break: undo it."""

import re

from tests.support.releases import RELEASES, ROOT

RELEASE = f"`({'|'.join(RELEASES)})`"
TEXT = r"\S.*"
#: The columns of each table, with the pattern for their cells.
TABLES = (
    {"until": RELEASE, "fault": f"(wrong result|exposure): {TEXT}", "today": TEXT},
    {"today": TEXT, "wins": RELEASE, "why": TEXT, "for the other behaviour": TEXT},
)


def test_each_row_names_a_fault_or_the_release_that_wins():
    section = (ROOT / "docs" / "compatibility.md").read_text("utf-8").partition("\n## Upgrade\n")[2]
    for table, columns in zip(re.findall(r"(?m)(?:^\|.*\n?)+", section), TABLES, strict=True):
        head, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines())
        assert head == list(columns)
        for row in rows:
            assert all(re.fullmatch(*pair) for pair in zip(columns.values(), row, strict=True)), row
