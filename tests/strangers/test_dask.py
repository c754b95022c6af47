"""``zyre dask``: only paired computers run each other's tasks."""

import pytest

from tests.compute.room import Machine, run_program

PROGRAM = """
from dask.distributed import Client
with Client() as client:
    client.wait_for_workers({workers})
    print(len(client.nthreads()), client.submit(sum, [5, 1]).result())
"""


@pytest.mark.full
def test_only_paired_computers_compute_together(home, computer, port, tmp_path, monkeypatch):
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")
    monkeypatch.setenv("DASK_SCHEDULER_ADDRESS", f"zyre://:{port}")
    laptop, neighbour, program = computer(), computer(), tmp_path / "program.py"
    home.pair(laptop)

    def start(name, where):
        return Machine(name, "--port", str(port), **where.environment)

    def compute(where, workers):
        program.write_text(PROGRAM.format(workers=workers))
        return run_program(program, **where.environment)

    with start("desk", home) as desk:
        desk.wait_for("working")
        with start("laptop", laptop) as second, start("his", neighbour) as his:
            second.wait_for("working", scheduler="desk")
            his.wait_for("working", scheduler="his")
            assert compute(laptop, 2) == "2 6\n"

            home.pairings.change(lambda stored: stored.without(laptop.pairings.keys.public))
            assert "a pairing has ended" in str(desk.wait_for("restarted"))
            desk.wait_for("scheduling")
            assert compute(home, 1) == "1 6\n"
        assert any("'his' is here but not paired" in str(report) for report in desk.reports), desk.reports
