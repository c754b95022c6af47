"""Writes files of a published folder at once."""

import tempfile

from zyre.support.disk.busy_files import replace_file

__all__ = ["put"]


def put(path, content):
    """Create or replace a file, so that no listing of its folder finds it empty or half written."""
    with tempfile.NamedTemporaryFile(dir=path.parent, prefix=".", delete=False) as file:  # hidden files are left out
        file.write(content.encode() if isinstance(content, str) else content)
    replace_file(file.name, path)
