#!/bin/sh
# Runs a command in the root of an ARM system. Call it in new user and mount namespaces, so that the machine keeps no trace.
# Arguments: the root, qemu's rule for binfmt_misc, the project's folder, the folder for temporary files, the command.
set -eu
root=$1 rule=$2 project=$3 temporary=$4
shift 4
PATH=$PATH:/usr/sbin

# Since Linux 6.7, a user namespace has its own table of emulators. Earlier kernels use the machine's table.
if mount -t binfmt_misc none "$root/mnt" 2>/dev/null; then
    printf %s "$rule" >"$root/mnt/register"
elif ! chroot "$root" true; then
    echo "ARM programs need Linux 6.7 or later, or the packages qemu-user-static and binfmt-support." >&2
    exit 1
fi
# .cache may be a link to another place.
for folder in "$temporary" "$project" "$(realpath "$project/.cache")" /dev /proc /sys; do
    mkdir -p "$root$folder"
    mount --rbind "$folder" "$root$folder"
done
exec chroot "$root" "$@"
