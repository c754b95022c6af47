"""Chooses the group of a private page: the page's usual group, a space, and a tag of six hexadecimal digits.

The files of the page's state and event log are named after the group. So the tag must not depend on the host name,
which changes with each new container; it is random, and is stored. If the node has no store, its pages keep no state.
They then get a new tag whenever the host name changes, so that clones of one disk image differ.

Data that was stored by versions up to 1.0 has a tag that is derived from the host name. We do not rename these files,
because the group is also written inside them, and a program may have named its own files after it. Instead, the page
adopts their tag.

Two computers can therefore have the same tag: if one has a copy of the other's folder, or if both have adopted a
tag from the same host name. ``keep_from_other_sites`` keeps their data apart.
"""

from __future__ import annotations

import json
import logging
import re
import secrets
import socket
from collections.abc import Container, Iterator
from contextlib import suppress
from hashlib import blake2b
from pathlib import Path
from typing import Final
from urllib.parse import unquote

from zyre.node.node import Node
from zyre.services.runtime import runtime_of
from zyre.services.storage.file_names import file_name
from zyre.support.disk.checked_entries import Damage, read_entries
from zyre.support.disk.checked_text import read_or_give_up, write_checked
from zyre.support.disk.user_files import open_user_file
from zyre.support.system.identifiers import lasting_host_id

__all__ = ["private_group"]

_TITLE: Final = "zyre tag 1"
_TAG_BYTES: Final = 3
#: Bytes that are read of a stored file, enough for its title, its group and the start of its content.
_HEAD_BYTES: Final = 4096

_log = logging.getLogger("zyre")


def private_group(
    node: Node, group: str, folder: Path, is_new: bool, taken: Container[str], former_data: Path | None = None
) -> str:
    """Return the private group for the page that has the usual group ``group`` and keeps its own files in ``folder``.
    ``is_new`` tells that this start has created the folder. ``taken`` are the private groups of the site's other pages.
    ``former_data`` is the parent that ``folder`` had before version 2.0. Raises OSError."""
    logs = runtime_of(node).host.beside_store(".eventlogs")
    owner = lasting_host_id() if logs is None else ""
    record = folder.with_suffix(".private")
    text = read_or_give_up(record, _TITLE, loss="the page opens its newest state", remedy="Check the page's data")
    former_tag, former_owner = json.loads(text) if text else ("", "")

    own_logs = logs and str(folder.with_name(Path(logs).name))  # the node's store may be that of another page
    written = {} if is_new and not text else _last_writes(group, folder.parent, own_logs)
    written = {tag: time for tag, time in written.items() if f"{group} {tag}" not in taken}
    # Try both names: they differ on a Mac, where the stored data of version 0.3 is named after the first one.
    former_folder = (former_data or folder.parent) / folder.name
    by_host = [_tag_of(computer, former_folder) for computer in (socket.gethostname(), lasting_host_id())]

    if own := [tag for tag in by_host if tag in written]:
        tag = own[0]  # this data was stored under the present host name
    elif text and (logs is not None or former_owner == owner):
        tag = former_tag
    elif text or is_new:
        tag = secrets.token_hex(_TAG_BYTES)
    else:
        tag = max(written, key=written.__getitem__, default=by_host[1])

    if (tag, owner) != (former_tag, former_owner):
        if others := [f"'{group} {other}'" for other in sorted(written) if other != tag]:
            _log.warning(
                "the private page %s uses the group '%s %s'. %s also has data of %s, which was stored under another "
                "host name, and stays as it is. To open one of these instead, end zyre, delete %s, "
                "and move the files of the other groups away",
                folder.stem,
                group,
                tag,
                folder.parent,
                " and ".join(others),
                record.name,
            )
        with suppress(OSError):  # if the disk is full, the next start finds the data by its files
            write_checked(record, _TITLE, json.dumps([tag, owner]))
    return f"{group} {tag}"


def _tag_of(computer: str, folder: Path) -> str:
    """Return the tag in the names of files that versions up to 1.0 have stored."""
    return blake2b(f"{computer} {folder!r}".encode(), digest_size=_TAG_BYTES).hexdigest()


def _last_writes(group: str, states: Path, logs: str | None) -> dict[str, float]:
    """Return each tag for which a state or an event log is stored, with the time of its last write. An empty file gets
    the time 0, so that it is not preferred: versions up to 1.0 stored an empty state under each new host name."""
    files = [(path.stem, path) for path in states.glob("*.state")]
    if logs is not None:
        segments = (*Path(logs).glob("*/*.records"), *Path(logs).glob("*/*.agreed"))
        files += [(path.parent.name.removesuffix(".agreed"), path) for path in segments]
    found: dict[str, float] = {}
    for name, path in files:
        with suppress(OSError), open_user_file(path) as file:  # a file that cannot be read is of no use to the page
            file.readline(_HEAD_BYTES)
            second_line, content = file.readline(_HEAD_BYTES), file.read(_HEAD_BYTES)
            is_empty = not any(isinstance(entry, Damage) or any(entry) for entry in read_entries(content, 0))
            for tag in _tags_of_file(group, name, second_line):
                found[tag] = max(found.get(tag, 0.0), 0.0 if is_empty else path.stat().st_mtime)
    return found


def _tags_of_file(group: str, name: str, second_line: bytes) -> Iterator[str]:
    """Yield the tag of a stored file, if the file belongs to a private page with this group. We look at both the file's
    name and its second line, because a long group is cut off in the name, and the line may be damaged."""
    for text in (unquote(name.rpartition("-")[0]), second_line.decode("utf-8", "replace").rstrip("\n")):
        tag = text[-2 * _TAG_BYTES :]
        if re.fullmatch("[0-9a-f]+", tag) and file_name(f"{group} {tag}") == name:
            yield tag
