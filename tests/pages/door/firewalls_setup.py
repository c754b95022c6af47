"""Unpack Debian's firewalld and ufw into ``.cache``. Installed, they could take over this machine's firewall."""

import re
import shutil
import subprocess
import tempfile
from pathlib import Path

TARGET = Path(__file__).resolve().parents[3] / ".cache" / "firewalls"
PACKAGES = ("firewalld", "ufw", "iptables")
ZONE = "usr/lib/firewalld/zones/nm-shared.xml"


def unpack(folder):
    def run(*command):
        return subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True, timeout=300).stdout

    plan = run("apt-get", "install", "--simulate", "--no-install-recommends", *PACKAGES)
    run("apt-get", "download", "network-manager", *{*PACKAGES, *re.findall(r"(?m)^Inst (\S+) \(", plan)})
    for package in folder.glob("*.deb"):
        run("dpkg", "-x", package, "other" if package.name.startswith("network-manager_") else "root")
    root = folder / "root"
    shutil.copy(folder / "other" / ZONE, root / ZONE)
    # The rest is the work of the packages' installation scripts.
    for name in ("lib", "sbin"):
        if (root / name).exists():
            run("cp", "-a", root / name, root / "usr")
    for tool in ("iptables", "ip6tables"):
        for ending in ("", "-save", "-restore"):
            (root / "usr/sbin" / f"{tool}{ending}").symlink_to("xtables-nft-multi")
    for path in (root / "usr/share/ufw/ufw.conf", *root.glob("usr/share/ufw/iptables/*.rules")):
        shutil.copy(path, root / "etc/ufw")
    root.rename(TARGET)


if __name__ == "__main__" and not TARGET.exists() and shutil.which("apt-get"):
    TARGET.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=TARGET.parent) as scratch:
        unpack(Path(scratch))
