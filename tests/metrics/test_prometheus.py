"""A real Prometheus reads the metrics of two computers. It is told of one, and finds the other by ``/targets``."""

import json
import shutil
import subprocess
import sys
from contextlib import ExitStack

import pytest

from tests.lan import lab
from tests.lan.lab import Lab
from tests.support.nodes import until
from tests.support.patience import PATIENCE

CONFIG = """
global: {scrape_interval: 1s, scrape_timeout: 1s}
scrape_configs:
  - job_name: zyre
    http_sd_configs: [{url: "http://127.0.0.1:5669/targets", refresh_interval: 1s}]
"""

READ = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1], timeout=10).read().decode())"


def query(host, path):
    """The data of Prometheus' answer; None while it starts."""
    try:
        answer = host.run(sys.executable, "-c", READ, f"http://127.0.0.1:9090/api/v1/{path}")
    except OSError:
        return None
    return json.loads(answer)["data"]


def healthy(host):
    """The addresses that Prometheus has read without a complaint."""
    data = query(host, "targets") or {"activeTargets": []}
    return {target["labels"]["instance"] for target in data["activeTargets"] if target["health"] == "up"}


@pytest.mark.full
@pytest.mark.lan
def test_prometheus_finds_and_reads_all_computers(tmp_path):
    if shutil.which("prometheus") is None:
        pytest.skip("needs prometheus (Debian: prometheus)")
    if reason := lab.missing():
        pytest.skip(reason)
    (tmp_path / "prometheus.yml").write_text(CONFIG)
    with Lab() as made, ExitStack() as stack:
        hosts = [made.host(name, "lan") for name in ("control", "stage")]
        command = ("-m", "zyre", "metrics", "--host", "0.0.0.0", "--json")
        prometheus = ("prometheus", f"--config.file={tmp_path}/prometheus.yml", f"--storage.tsdb.path={tmp_path}/data")
        running = [(*host.prefix, sys.executable, *command) for host in hosts]
        running.append((*hosts[0].prefix, *prometheus, "--web.listen-address=127.0.0.1:9090", "--log.level=error"))
        for line in running:
            process = subprocess.Popen(line, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            stack.callback(process.wait, PATIENCE)
            stack.callback(process.terminate)
        wanted = {"127.0.0.1:5669", f"{hosts[1].address}:5669"}
        until(lambda: healthy(hosts[0]) == wanted, f"Prometheus reads {wanted}", 3 * PATIENCE)
        until(lambda: len(query(hosts[0], "query?query=zyre_peers==1")["result"]) == 2, "both see each other")
