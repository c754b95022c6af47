"""Adds the files of pages, and the modules that are loaded by name. The folders of pages are no packages."""

from pathlib import Path

from PyInstaller.utils.hooks import collect_data_files, get_package_paths

_base, _package = map(Path, get_package_paths("zyre"))

datas = collect_data_files("zyre")
hiddenimports = [
    ".".join(path.relative_to(_base).with_suffix("").parts).removesuffix(".__init__")
    for path in _package.glob("web/**/*.py")
]
