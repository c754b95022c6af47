"""Copies the version into the files that npm, boards and compilers take straight from a clone: ``make version``."""

from __future__ import annotations

import re
import runpy
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
VERSION: str = runpy.run_path(str(ROOT / "src/zyre/version.py"))["VERSION"]
COPIES = (
    "src/zyre/web/client/package.json",
    "micropython/package.json",
    "micropython/zyre.py",
    "java/Zyre.java",
    "c/zyre.h",
)
_NUMBER = re.compile(r'^(  "version": |__version__ = |.* String VERSION = |#define ZYRE_VERSION )"[^"]*"', re.MULTILINE)


def outdated(version: str = VERSION) -> dict[str, str]:
    """The files that have another version, each with its corrected text."""
    texts = {name: (ROOT / name).read_text("utf-8") for name in COPIES}
    return {name: new for name, text in texts.items() if (new := _NUMBER.sub(rf'\1"{version}"', text)) != text}


def main() -> None:
    for name, text in outdated().items():
        (ROOT / name).write_text(text, "utf-8", newline="\n")
        print(f"{name}: {VERSION}")


if __name__ == "__main__":
    main()
