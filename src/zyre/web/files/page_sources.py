"""Finds the files that a page refers to, such as its scripts and pictures, and the groups that it uses.

This has three uses. A site that consists of one HTML file serves only the files that it refers to, because it may lie
in any folder, even the home folder. A folder serves only these files without the link. And in development, a page is
reloaded when one of its scripts or styles is saved.
"""

from __future__ import annotations

import os
import re
from hashlib import blake2b
from html import unescape
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import unquote

from zyre.errors import InvalidName
from zyre.support.disk.textfiles import decode_text
from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.changes import file_state
from zyre.valid_names import check_group
from zyre.web.access.invitation import EVERY_GROUP

__all__ = ["CODE_TYPES", "PAGE_TYPES", "Sources", "decode_for_page", "is_page_group", "text_encoding"]

PAGE_TYPES: Final = (".html", ".htm")
#: Endings of the files that can name others.
CODE_TYPES: Final = (*PAGE_TYPES, ".js", ".mjs", ".css")
#: The manifest of a web app names its icons, which browsers load without cookies.
_MANIFESTS: Final = (".webmanifest", "manifest.json")
#: Endings of the files that a page may load by computed names before it joins, from a folder that it names. Import maps
#: and the chunks of webpack work so.
_CHUNK_TYPES: Final = (".js", ".mjs", ".css", ".wasm")
#: A bundle of webpack or Rspack has such a variable if it loads chunks. By default they lie beside it, and it computes
#: their names from their ids and hashes.
_CHUNK_LIST: Final = re.compile(r"(?:webpack|rspack)Chunk\w*")
#: The start of a chunk, which appends its modules to that variable.
_CHUNK: Final = re.compile(rf"({_CHUNK_LIST.pattern})\b[^;{{]{{0,255}}?\[\]\)+\.push\(\[\s*\[")
#: The call with which a bundle loads a chunk, or computes the address of a worker.
_CHUNK_REQUEST: Final = re.compile(r"""\.[eu]\((?:/\*[^*]{0,255}\*/\s*)?[\\"']{0,2}([\w-]{1,255})[\\"']{0,2}\)""")
_HASH: Final = re.compile(r"[0-9a-f]{8,}")
#: Maximum number of pages, scripts and styles that are searched for one page, and of bytes that are read from each.
_MAX_SOURCE_FILES: Final = 500
_MAX_SOURCE_BYTES: Final = 16 << 20

#: A file name in quotes, or an unquoted one in an attribute or in url(). The lookahead tries every quote as an opening
#: one, because an apostrophe in a sentence would upset the pairing of quotes.
_NAME: Final = re.compile(
    r"""(?=["'`]([^"'`\n<>]{1,255}?\.\w{1,12})["'`?#])|(?:url\(|\b(?:src|href|poster)=)([^\s"'`()<>?#]{1,255})""",
    re.IGNORECASE,
)
#: A link, which may lead to a folder, or a text that ends with "/".
_FOLDER: Final = re.compile(r"""\bhref=["']([^"'\n<>?#]{1,255})|["'`]([\w./@-]{1,255}/)(?=["'`$])""", re.IGNORECASE)
_SOURCE_SET: Final = re.compile(r"""srcset=["']([^"'<>]{1,2000})""", re.IGNORECASE)
#: The first argument of ``join``, ``state`` and ``log``, if it is a text or a list.
_CALL: Final = re.compile(r"""(?:(?<![.\w])join|\.state|(?<!console)\.log)\(\s*(\[[^\]]{1,999}\]|(["'`]).{1,255}?\2)""")
_TEXT: Final = re.compile(r"""(["'`])([^"'`$\\]+)\1""")


class _Source(NamedTuple):
    """The cached content of a file. ``state`` is the file's ``file_state`` at the time of reading."""

    state: tuple[int, ...]
    digest: bytes
    text: str
    names: tuple[str, ...]
    chunk_lists: frozenset[str]
    """The variables through which the file loads chunks, or is one."""


def text_encoding(data: bytes) -> str:
    """Return the encoding in which to search and edit a file's text: UTF-16 after its byte-order mark, otherwise
    UTF-8."""
    return {b"\xff\xfe": "utf-16-le", b"\xfe\xff": "utf-16-be"}.get(data[:2], "utf-8")


def decode_for_page(data: bytes) -> str:
    """Return the text of a file. One that is neither UTF-8 nor UTF-16 is read as Windows-1252, as browsers do."""
    try:
        return decode_text(data)
    except UnicodeDecodeError:
        return data.decode("cp1252", "replace")


class Sources:
    """The pages, scripts and styles in a folder. The methods read the disk, and any thread may call them."""

    def __init__(self, folder: str | os.PathLike[str]) -> None:
        self.folder = Path(os.path.realpath(folder))
        self._cache: dict[Path, _Source] = {}

    def _read(self, path: Path) -> _Source | None:
        try:
            state, source = file_state(path), self._cache.get(path)
            if source is not None and source.state == state:
                return source
            if not path.is_file():
                return None
            with open_user_file(path) as file:
                data = file.read(_MAX_SOURCE_BYTES)
        except OSError, ValueError:  # an editor replaces it at this moment, or no file can have this name
            return None
        try:
            text = data.decode(text_encoding(data))
        except UnicodeDecodeError:  # browsers assume this encoding, too
            text = data.decode("cp1252", "replace")
        names = {unquote(unescape(quoted or bare)) for quoted, bare in _NAME.findall(text)}
        names |= {unquote(unescape(word)) for one in _SOURCE_SET.findall(text) for word in re.split(r"[\s,]+", one)}
        for link, folder in _FOLDER.findall(text):
            names.add(f"{unquote(unescape(link))}/index.html" if link else folder)
        if len(self._cache) >= 2 * _MAX_SOURCE_FILES:
            self._cache.clear()
        digest, chunk_lists = blake2b(data, digest_size=8).digest(), frozenset(_CHUNK_LIST.findall(text))
        source = self._cache[path] = _Source(state, digest, text, tuple(sorted(names)), chunk_lists)
        return source

    def _walk(
        self, page: Path, endings: tuple[str, ...], built_for: tuple[str, ...] = ()
    ) -> dict[Path, _Source | None]:
        """Return a page and the files that it names. Files with these ``endings`` are read, and searched, too.
        ``built_for`` is the path with which the absolute names of an app begin."""
        prefix = "".join(f"/{part}" for part in built_for) + "/"
        found: dict[Path, _Source | None] = {page: self._read(page)}
        sources = [page] if found[page] else []
        for path in sources:
            source = found[path]
            for name in () if source is None else source.names:
                if name.startswith("/"):
                    places = {self.folder / name.lstrip("/"), self.folder / name.removeprefix(prefix).lstrip("/")}
                else:
                    places = {path.parent / name, page.parent / name}
                for other in sorted(Path(os.path.normpath(place)) for place in places):
                    if other not in found and other.is_relative_to(self.folder):
                        is_read = other.name.lower().endswith(endings) and len(sources) < _MAX_SOURCE_FILES
                        found[other] = self._read(other) if is_read else None
                        sources += [other] if found[other] else []
        return found

    def names(self, page: Path, path: Path, built_for: tuple[str, ...] = ()) -> bool:
        """Whether a page refers to the file ``path``, directly or through other pages, scripts and styles."""
        found = self._walk(page, (*CODE_TYPES, *_MANIFESTS), built_for)
        if path in found or path.suffix.lower() not in _CHUNK_TYPES:
            return path in found
        if any(one in found for one in path.parents if one != self.folder):
            return True
        beside = [source for one, source in found.items() if source is not None and one.parent == path.parent]
        return any(self._is_chunk(path, source) for source in beside if source.chunk_lists)

    def leads_into(self, page: Path, folder: Path) -> bool:
        """Whether a page refers to anything in a folder."""
        return any(one.is_relative_to(folder) for one in self._walk(page, (*CODE_TYPES, *_MANIFESTS)))

    def _is_chunk(self, path: Path, bundle: _Source) -> bool:
        """Whether a file belongs to a bundle of webpack: the bundle has its id or its hash, or it is the script or the
        style sheet of a chunk that registers with the bundle."""
        parts = path.name.split(".")
        if parts[0] in _CHUNK_REQUEST.findall(bundle.text):
            return True
        if any(hash in bundle.text for hash in _HASH.findall(path.name) if not hash.isdigit() or hash in parts[1:]):
            return True
        script = self._read(path.with_suffix(".js"))
        return script is not None and not bundle.chunk_lists.isdisjoint(_CHUNK.findall(script.text))

    def version(self, page: Path) -> str:
        """Return a text that changes with a page, its scripts and its styles. It is empty if the page is missing."""
        found = self._walk(page, CODE_TYPES[len(PAGE_TYPES) :])
        digests = b"".join(source.digest for source in found.values() if source is not None)
        return blake2b(digests, digest_size=8).hexdigest() if found[page] else ""

    def groups(self, page: Path) -> frozenset[str]:
        """Return the groups that a page and its scripts name, as in ``room.state("GAME")``."""
        texts = [source.text for source in self._walk(page, CODE_TYPES).values() if source is not None]
        names = {name for text in texts for call, _ in _CALL.findall(text) for _, name in _TEXT.findall(call)}
        return frozenset(filter(is_page_group, names))

    def place_of_import(self, page: Path, name: str) -> tuple[Path, int] | None:
        """Return the first file and line in which a page or its scripts import a name or a module."""
        pattern = re.compile(rf"""\bimport\b[^;"'`]{{0,999}}?["'\s{{,]{re.escape(name)}["'\s}},]""")
        for path, source in self._walk(page, CODE_TYPES[len(PAGE_TYPES) :]).items():
            if source is not None and (found := pattern.search(source.text)):
                return path, source.text.count("\n", 0, found.end() - 1) + 1
        return None

    def line(self, path: Path, number: int) -> str:
        """Return a line of a file that was read before, or an empty text."""
        source = self._cache.get(path)
        lines = [] if source is None else re.split(r"\r\n?|\n", source.text)
        return lines[number - 1] if 0 < number <= len(lines) else ""


def is_page_group(name: str) -> bool:
    """Whether a page may add this group to its link."""
    try:
        return check_group(name) != EVERY_GROUP
    except InvalidName:
        return False
