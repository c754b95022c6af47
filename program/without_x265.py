"""Keeps the encoder x265 out of the one file. ``zyre.spec`` runs this.

The wheel of pillow-heif bundles x265, whose GPL would then apply to the whole file. zyre only reads HEIC, but libheif
does not load without a library of that name. So it gets one whose functions return NULL, as x265 does if it has no
suitable encoder.
"""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

#: PyInstaller's entry for a file: its place in the program, its source, and its kind.
Entry = tuple[str, str, str]


def without_x265(binaries: list[Entry], folder: Path) -> list[Entry]:
    """Replace x265 by a stand-in, which is compiled into ``folder``. Systems other than Linux keep the real one."""
    if sys.platform != "linux":
        return binaries
    return [
        (place, str(_stand_in(Path(source), folder)) if _is_x265(source, kind) else source, kind)
        for place, source, kind in binaries
    ]


def _is_x265(source: str, kind: str) -> bool:
    return kind == "BINARY" and Path(source).name.startswith("libx265")


def _stand_in(x265: Path, folder: Path) -> Path:
    (libheif,) = x265.parent.glob("libheif*")
    symbols = subprocess.run(["objdump", "-T", libheif], capture_output=True, text=True, check=True).stdout
    functions = re.findall(r"\*UND\*.*\s(x265_\w+)$", symbols, re.MULTILINE)
    source = "".join(f"void *{name}(void) {{ return 0; }}\n" for name in functions)
    command = ["cc", "-shared", "-fPIC", "-nostdlib", f"-Wl,-soname,{x265.name}", "-o", folder / x265.name, "-xc", "-"]
    subprocess.run(command, input=source, text=True, check=True)
    return folder / x265.name
