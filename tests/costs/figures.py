"""Compares counted costs with those in ``figures.txt``. With ``ZYRE_TEST_FIGURES=record``, writes them there."""

import os
import re
from pathlib import Path

FILE = Path(__file__).with_name("figures.txt")
#: A cost may exceed its figure by this part.
ALLOWED_RISE = 0.1
#: These columns count modules, which are the same in each run and with each Python. So they get almost no margin.
EXACT_COLUMNS = ("own modules", "their imports")
ALLOWED_EXACT_RISE = 0.01
_NAME_WIDTH, _WIDTH = 18, 14


def _cells(line):
    return re.split(r" {2,}", line.strip())


def read(file=FILE):
    """The rows of all tables by their names. A row has the figures by the names of their columns."""
    rows = {}
    for table in file.read_text().strip().split("\n\n"):
        heading, *lines = (_cells(line) for line in table.splitlines() if not line.startswith("#"))
        rows |= {name: dict(zip(heading[1:], map(int, figures), strict=False)) for name, *figures in lines}
    return rows


def check(name, costs, file=FILE):
    """Fail if one of the ``costs`` has risen too far above its figure in the row ``name``."""
    if os.environ.get("ZYRE_TEST_FIGURES") == "record":
        assert "PYTEST_XDIST_WORKER" not in os.environ, "record without -n: several processes would write one file"
        line = name.ljust(_NAME_WIDTH) + "".join(str(cost).rjust(_WIDTH) for cost in costs)
        file.write_text(re.sub(rf"(?m)^{re.escape(name)}(  .*)?$", line, file.read_text()))
    figures = read(file).get(name)
    assert figures, f"add a line {name!r} to {file.name}, and run this test with ZYRE_TEST_FIGURES=record"
    risen = [
        f"{column} {figure:,} -> {cost:,}"
        for (column, figure), cost in zip(figures.items(), costs, strict=True)
        if cost > figure * (1 + (ALLOWED_EXACT_RISE if column in EXACT_COLUMNS else ALLOWED_RISE))
    ]
    assert not risen, (
        f"{name} costs more than {file.name} allows: {', '.join(risen)}. Find the cause. If the cost is wanted, "
        "run this test with ZYRE_TEST_FIGURES=record, and give the reason in the commit."
    )
