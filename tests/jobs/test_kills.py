"""Ten thousand jobs between real processes, while the issuer and the workers are killed at random."""

import random
import subprocess
import sys
import time
from collections import Counter

import pytest

from tests.support.nodes import unused_port
from tests.support.patience import patience

JOBS = 10_000

ISSUER = """
import sys, zyre
port, store, total = int(sys.argv[1]), sys.argv[2], int(sys.argv[3])
with zyre.Node("issuer", port=port, interface="lo", store=store) as node:
    jobs = node.jobs("RENDER")
    changes = jobs.changes()
    for number in range(len(jobs.list()), total):  # a sum of counts would miss jobs that change their state meanwhile
        jobs.put(f"{number}")
    while jobs.count("done") + jobs.count("failed") < total:
        changes.get()
"""

#: Writes down each job after it is done, and before it says so. Each line also has the earlier jobs of which the issuer
#: has not confirmed yet that it knows their results. These are named by their results, which are their texts: the
#: numbers of jobs jump when the issuer is restarted.
WORKER = """
import os, sys, zyre
from zyre.jobs.wire import unpack_content
port, path = int(sys.argv[1]), sys.argv[2]
log = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
with zyre.Node("worker", port=port, interface="lo") as node:
    jobs = node.jobs("RENDER")
    reports = jobs._group._section.worker._reports
    for job in jobs:
        unconfirmed = (unpack_content(report.content)[0].decode() for report in list(reports.values()))
        os.write(log, " ".join((job.text, *unconfirmed)).encode() + b"\\n")
        job.done(job.text)
"""


def count_lines(path):
    return path.read_bytes().count(b"\n") if path.exists() else 0


class Processes:
    """Keeps an issuer and some workers running, although ``kill_one`` kills them."""

    def __init__(self, folder, workers):
        self.folder, self.port = folder, unused_port()
        self.lives = 0
        self.killed = set()
        """Logs of the killed workers."""
        self.running = {name: self.start(name) for name in ["issuer", *(f"worker {n}" for n in range(workers))]}

    def start(self, name):
        self.lives += 1
        if name == "issuer":
            arguments = [ISSUER, self.port, self.folder / "issuer.db", JOBS]
        else:
            arguments = [WORKER, self.port, self.folder / f"{self.lives}.log"]
        return arguments[2], subprocess.Popen([sys.executable, "-c", *map(str, arguments)])

    def kill_one(self, name):
        log, process = self.running[name]
        process.kill()
        process.wait()
        if name != "issuer":
            self.killed.add(log)
        self.running[name] = self.start(name)

    def count_done(self):
        """Number of times that a worker has done a job."""
        return sum(map(count_lines, self.folder.glob("*.log")))

    def end(self):
        for _, process in self.running.values():
            process.kill()
            process.wait()


@pytest.mark.full
def test_no_job_is_lost_and_only_dead_workers_cause_doubles(tmp_path):
    pick = random.Random(7)
    processes = Processes(tmp_path, workers=3)
    issuer_kills = 0
    try:
        deadline = time.monotonic() + patience(60.0)
        next_kill = 100
        while processes.running["issuer"][1].poll() is None:
            assert time.monotonic() < deadline, f"only {processes.count_done()} jobs are done in time"
            try:
                processes.running["issuer"][1].wait(0.02)
            except subprocess.TimeoutExpired:
                if processes.count_done() >= next_kill:
                    next_kill += pick.randrange(800)
                    name = pick.choice(list(processes.running))
                    issuer_kills += name == "issuer"
                    processes.kill_one(name)
        assert processes.running["issuer"][1].returncode == 0
    finally:
        processes.end()
    logs = {path: [line.split() for line in path.read_text().splitlines()] for path in tmp_path.glob("*.log")}
    times = Counter(numbers[0] for lines in logs.values() for numbers in lines)
    assert times.keys() == set(map(str, range(JOBS)))
    # A job was done again only if a worker was killed before the issuer had confirmed the result.
    unconfirmed = Counter(number for path in processes.killed if logs.get(path) for number in logs[path][-1])
    doubles = {number: count for number, count in times.items() if count > 1 + unconfirmed[number]}
    print(f"{len(processes.killed)} workers and {issuer_kills} issuers killed; {sum(times.values()) - JOBS} done again")
    assert doubles == {}
