"""The limits of a container's control groups count, and not the size of its computer."""

import json
import os
import re
import shutil

import pytest

from tests.containers.container import Container
from tests.house.checks import modules
from zyre.support.system import processors

MIB = 1 << 20
CORES = 16
V1 = "4:memory:/docker/3f2a\n3:cpu,cpuacct:/docker/3f2a\n0::/\n"
V1_CPU = {"cpu,cpuacct/cpu.cfs_quota_us": 250_000, "cpu,cpuacct/cpu.cfs_period_us": 100_000}
V1_UNLIMITED = 9223372036854771712

#: The text of /proc/self/cgroup, the files below /sys/fs/cgroup, and the processors and memory that follow from them.
SYSTEMS = {
    "no control groups": ("", {}, CORES, None),
    "v2 without limits": ("0::/\n", {"cpu.max": "max 100000", "memory.max": "max", "memory.low": 0}, CORES, None),
    "v2 in Docker": ("0::/\n", {"cpu.max": "150000 100000", "memory.max": 600 * MIB}, 2, 600 * MIB),
    "v2 with a tenth of a CPU": ("0::/\n", {"cpu.max": "10000 100000", "memory.high": 300 * MIB}, 1, 300 * MIB),
    "v2 with a reservation": ("0::/\n", {"memory.max": 600 * MIB, "memory.low": 400 * MIB}, CORES, 400 * MIB),
    "v2 with more CPUs than cores": ("0::/\n", {"cpu.max": "6400000 100000"}, CORES, None),
    "v2 with limits of the pod": (
        "0::/pod/cri:3f2a\n",
        {"pod/cpu.max": "300000 100000", "pod/cri:3f2a/cpu.max": "max 100000", "pod/cri:3f2a/memory.max": 500 * MIB},
        *(3, 500 * MIB),
    ),
    "v2 on a desktop": ("0::/user.slice/terminal\n", {"user.slice/memory.low": 250 * MIB}, CORES, None),
    "v1 in Docker": (V1, V1_CPU | {"memory/memory.limit_in_bytes": 600 * MIB}, 3, 600 * MIB),
    "v1 without limits": (
        V1,
        V1_CPU | {"cpu,cpuacct/cpu.cfs_quota_us": -1, "memory/memory.limit_in_bytes": V1_UNLIMITED},
        *(CORES, None),
    ),
    "v1 seen from the host": (
        "4:memory:/job\n1:cpu:/job\n",
        {"cpu/job/cpu.cfs_quota_us": 100, "cpu/job/cpu.cfs_period_us": 50, "memory/job/memory.limit_in_bytes": MIB},
        *(2, MIB),
    ),
}
#: Dask reads only the limits of the container's own group, and only where Docker mounts them.
UNKNOWN_TO_DASK = ("v2 with limits of the pod", "v1 seen from the host")

pytestmark = pytest.mark.only_on_linux("has no control groups")


def write_groups(folder, files):
    folder.mkdir()
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(f"{content}\n")
    return folder


@pytest.fixture(params=SYSTEMS)
def limits(request, tmp_path, monkeypatch):
    own_groups, files, cores, memory = SYSTEMS[request.param]
    (tmp_path / "own").write_text(own_groups)
    monkeypatch.setattr(processors, "_OWN_GROUPS", str(tmp_path / "own"))
    monkeypatch.setattr(processors, "_MOUNT", str(write_groups(tmp_path / "cgroup", files)))
    monkeypatch.setattr(os, "sched_getaffinity", lambda pid: set(range(CORES)))
    return cores, memory


def test_only_one_module_counts_processors_and_memory():
    counting = re.compile(r"cpu_count|CPU_COUNT|sched_getaffinity|SC_(NPROCESSORS|PHYS)|virtual_memory|/proc/meminfo")
    found = {name for name, path in modules().items() if counting.search(path.read_text("utf-8"))}
    assert found == {"support.system.processors"}


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("ffmpeg"), reason="needs ffmpeg")
def test_ffmpeg_encodes_with_one_thread_for_one_cpu(volume, tmp_path):
    mounts = [(write_groups(tmp_path / "cgroup", {"cpu.max": "100000 100000"}), "/sys/fs/cgroup")]
    output = Container(volume, volume, mounts=mounts).python("""if True:
        from zyre.web.files.media.ffmpeg import ffmpeg
        from zyre.web.files.media.h264_encoders import h264_arguments
        print(ffmpeg("-f", "lavfi", "-i", "testsrc=duration=0.2", *h264_arguments("ultrafast"), "-f", "h264", "-"))
    """)
    if "x264" not in output:
        pytest.skip("only x264 writes its settings into the film")
    assert " threads=1 " in output


def test_processors_and_memory_are_those_of_the_tightest_limit(limits):
    assert (processors.usable_processors(), processors.container_memory()) == limits


@pytest.mark.parametrize("cores", [None, 1, 5, 40])
def test_the_workers_of_dask_never_get_more_memory_than_there_is(limits, cores):
    from zyre.compute.machine import cores_for_work, divide, memory_share

    processes, threads = divide(cores or cores_for_work())
    whole = limits[1] or 1.0  # without a limit, the shares are fractions
    assert 0 < processes * memory_share(processes, threads) <= whole
    assert cores or processes * threads <= limits[0]


@pytest.mark.slow
@pytest.mark.full
@pytest.mark.parametrize("system", [name for name in SYSTEMS if name not in UNKNOWN_TO_DASK])
def test_dask_counts_the_same(volume, tmp_path, system):
    pytest.importorskip("distributed")
    own_groups, files, *_ = SYSTEMS[system]
    (tmp_path / "own").write_text(own_groups)
    mounts = [(write_groups(tmp_path / "cgroup", files), "/sys/fs/cgroup"), (tmp_path / "own", "/proc/1/cgroup")]
    output = Container(volume, volume, mounts=mounts).python(f"""if True:
        import json, os, psutil
        os.sched_getaffinity = psutil.Process.cpu_affinity = lambda _: list(range({CORES}))
        os.process_cpu_count = lambda: {CORES}
        import dask.system, distributed.system
        from zyre.support.system.processors import container_memory, usable_processors
        own = usable_processors(), container_memory() or psutil.virtual_memory().total
        print(json.dumps([own, (dask.system.CPU_COUNT, distributed.system.MEMORY_LIMIT)]))
    """)
    own, of_dask = json.loads(output)
    assert own == of_dask
