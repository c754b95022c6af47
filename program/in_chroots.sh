#!/bin/sh
# Builds dist/zyre in a new Debian, and tries it in another one that has no Python. Needs root and debootstrap,
# and micromamba, because Debian's own Python is too old.
# The program runs on systems whose C library is at least as new as that of SUITE.
#     sudo program/in_chroots.sh [SUITE]
set -eu
cd "$(dirname "$0")/.."
micromamba=$(command -v micromamba) || { echo "Python comes from conda-forge, which needs micromamba." >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT

# /proc is mounted only for this command, so that nothing stays mounted.
inside() { root=$1; shift; unshare --mount-proc="$work/$root/proc" --pid --fork chroot "$work/$root" env HOME=/root "$@"; }

debootstrap --variant=minbase "${1:-bookworm}" "$work/bare" >"$work/log" || { tail "$work/log"; exit 1; }
cp -a "$work/bare" "$work/builder"
cp /etc/hosts /etc/resolv.conf "$work/builder/etc/"
inside builder sh -c 'apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq \
    --no-install-recommends ca-certificates gcc libc6-dev make' >"$work/log" 2>&1 || { tail "$work/log"; exit 1; }
cp /etc/ssl/certs/ca-certificates.crt "$work/builder/etc/ssl/certs/" # a mirror of this network may need them
cp "$micromamba" "$work/builder/usr/local/bin/"
inside builder micromamba create -q -y -p /opt/python --override-channels -c conda-forge python-gil="$(cat .python-version)"
mkdir "$work/builder/zyre"
cp -r src program Makefile pyproject.toml README.md LICENSE "$work/builder/zyre/"
inside builder make -C /zyre program PYTHON=/opt/python/bin/python3
mkdir -p dist
cp "$work/builder/zyre/dist/zyre" "$work/builder/zyre/dist/zyre-LICENSES.txt" dist/
cp dist/zyre "$work/bare/root/"

# In a network of its own, with only loopback.
unshare --net sh -c 'ip link set lo up && exec unshare --mount-proc="$0/proc" --pid --fork chroot "$0" env HOME=/root "$@"' \
    "$work/bare" sh -eu -c '
    cd
    if command -v python3; then exit 1; fi
    ./zyre web vote "Where do we eat?" pizza ramen --for 1
    ./zyre receive --into received --yes --name ben --count 1 --for 120 &
    ./zyre send zyre ben --timeout 60
    wait
    cmp zyre received/zyre
    ./zyre demo --pace 0 | tail -n 3'
echo "dist/zyre works without Python"
