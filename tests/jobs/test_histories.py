"""Random histories with killed issuers and workers, lost messages and partitions; see ``tests.jobs.world``."""

import pytest

from tests.jobs.world import KINDS, World, play


@pytest.mark.parametrize("kind", KINDS)
def test_no_job_is_lost(kind):
    for seed in range(3):
        play(seed, steps=30, **KINDS[kind])


def test_a_worker_from_before_a_restart_keeps_its_jobs_although_a_message_was_lost():
    """The issuer gave them up half a minute after its restart."""
    play(675, **KINDS["losses"])


@pytest.mark.full
def test_ten_thousand_jobs_survive_kills_of_workers_and_issuers():
    world = World(1, workers=8, sudden=0.001, pace=0.002)
    for name in world.names:
        world.start(name)
    while sum(map(len, world.put.values())) < 10_000:
        if world.is_running("issuer 0"):
            world.put_jobs("issuer 0", 100)
        world.step()
    world.check()
    again = sum(times - 1 for times in world.times_done.values())
    assert again <= sum(world.excused.values())
    world.close()
