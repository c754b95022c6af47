"""Make a sample of shared folders in which version 1.1 has kept files back by guessing what a line meant.

    cd CHECKOUT
    unshare -rn sh -c 'ip link set lo up; .venv/bin/python /path/to/make_ignore_samples.py ignoring.tar.xz'

The archive must not exist. Only the public interface is used, on loopback.
"""

import sys
import tarfile
import tempfile
import time
from pathlib import Path

import zyre

PATIENCE = 60.0
#: For each folder, its ignore files, and the files that version 1.1 keeps back. It shares only ``letter.txt``.
FOLDERS = {
    "words": ({".zyreignore": "private taxes\n"}, ["private/diary", "taxes/2026.pdf"]),
    "extensions": ({".zyreignore": ".kdbx\npassport\n"}, ["home.kdbx", "scans/passport.jpg"]),
    "depth": ({".zyreignore": "work/keys\ndepth/private\n"}, ["old/work/keys/door", "private/diary"]),
    "brackets": ({".zyreignore": "[my] diary/\n"}, ["[my] diary/1"]),
    "cancelled": ({".zyreignore": "secret.txt\n!*.txt\n"}, ["secret.txt"]),
    "subfolder": ({"work/.zyreignore": ".pem\n"}, ["work/server.pem"]),
    "syncthing": ({".stignore": "!*.pdf\ntaxes\n"}, ["taxes/2026.pdf"]),
    "comment": ({".stignore": "private // mine\n"}, ["private/diary"]),
    "mistake": ({".zyreignore": "private\\\n./taxes\n"}, ["private/diary", "taxes/2026.pdf"]),
}


def make(root, ignore_files, private):
    for name, text in (dict.fromkeys(("letter.txt", *private), "text\n") | ignore_files).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    expected = len({"letter.txt", *ignore_files} - {".stignore"})
    with zyre.Node("ann", interface="lo") as node, node.files.share(root, "papers") as folder:
        deadline = time.monotonic() + PATIENCE
        while folder.status.files < expected and time.monotonic() < deadline:
            time.sleep(0.1)
        time.sleep(2)
        assert folder.status.files == expected, root.name


def main(target):
    with tempfile.TemporaryDirectory() as draft, tarfile.open(target, "x:xz") as archive:
        for name, files in FOLDERS.items():
            make(root := Path(draft, name), *files)
            archive.add(root, name, filter=lambda file: file.replace(uid=0, gid=0, uname="", gname="", deep=False))


if __name__ == "__main__":
    main(sys.argv[1])
