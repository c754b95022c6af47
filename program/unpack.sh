#!/bin/sh
# zyre @VERSION@ for @SYSTEM@, with its own Python. A tar archive follows this script.
# The first start unpacks it into the user's cache. Unpacking at each start would be slow, and leave files after a kill.
name=program-@DIGEST@

fail() {
    printf 'zyre: %s\n' "$1" >&2
    exit 3
}

# Unpack beside the final place and rename, so that a start at the same moment never sees half of the files.
unpack() {
    work=$(mktemp -d "$1/unpacking.XXXXXX") || return
    trap 'rm -rf "$work"; exit 130' INT
    trap 'rm -rf "$work"; exit 143' HUP TERM
    { dd bs=@START@ count=1 of=/dev/null && tar -xof - -C "$work"; } <"$0" && [ -x "$work/$name/zyre" ] && mv "$work/$name" "$1/"
    rm -rf "$work"
    trap - INT HUP TERM
}

# Only the user's own folders count: in another user's, anything could have that name.
is_mine() { [ -O "$1" ] && [ ! -L "$1" ]; }

cache=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/zyre
is_mine "$cache" && [ -x "$cache/$name/zyre" ] && exec "$cache/$name/zyre" "$@"

[ "$(uname -sm)" = "@SYSTEM@" ] || fail "this program is for @SYSTEM@, but this computer is $(uname -sm)"
[ "$(wc -c <"$0")" -eq @SIZE@ ] || fail "$0 is incomplete or changed; copy it again"
spare=${TMPDIR:-/tmp}/zyre-$(id -u)
for place in "$cache" "$spare"; do
    (umask 077 && mkdir -p "$place") 2>/dev/null && is_mine "$place" || continue
    [ -x "$place/$name/zyre" ] || unpack "$place" 2>/dev/null
    [ -x "$place/$name/zyre" ] && exec "$place/$name/zyre" "$@"
done
fail "cannot unpack into $cache or $spare. Set XDG_CACHE_HOME to a folder of yours with @MEGABYTES@ MB of room, in which programs may run"
