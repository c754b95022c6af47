"""Reads the layouts, examples and vectors in docs/reference/protocol, and parses bytes by these layouts.

This module knows only the notation of formats.md. It must not import zyre.
"""

import io
import re
import struct
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace

FOLDER = Path(__file__).resolve().parents[2] / "docs/reference/protocol"
NUMBERS = {"u8": ">B", "u16": ">H", "u32": ">I", "u64": ">Q", "le32": "<I", "le64": "<Q", "f64": ">d", "bool": "?"}
ALIASES = {"uuid": "bytes16", "blob": "u32*byte", "rest": "*byte", "byte": "u8"}
TEXTS = {"string": "u8*byte", "longstr": "u32*byte"}


@dataclass
class Layout:
    frames: list[list[str]]
    examples: list[list[bytes]] = field(default_factory=list)
    constants: dict[str, int] = field(default_factory=dict)

    @property
    def id(self):
        """The message id of 36/ZRE, or None."""
        found = re.fullmatch(r"zre\((\d+)\)", self.frames[0][0])
        return found and int(found[1])


def page(name):
    return (FOLDER / name).read_text("utf-8")


def rows(name, heading):
    """The cells of the first table after a heading, without its head."""
    table = re.search(rf"# {heading}\n[\s\S]*?-\|\n((?:\|.*\n)+)", page(name))[1]
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines()]


def _lines(language):
    """The lines of all code blocks in a language. A deeply indented line continues the previous one."""
    for path in sorted(FOLDER.glob("*.md")):
        for block in re.findall(rf"^```{language}\n(.*?)^```", page(path.name), re.MULTILINE | re.DOTALL):
            yield from re.sub(r"\n {4,}", " ", block).splitlines()


def _words_by_frame(text):
    frames = [[]]
    for word in re.findall(r"'[^']*'|[^\s']+", text):
        if word == "|":
            frames.append([])
        else:
            frames[-1].append(word)
    return frames


def _literal(word):
    if word.startswith("'"):
        return word[1:-1].encode("ascii")
    digits, _, times = word.partition("*")
    return bytes.fromhex(digits) * int(times or 1)


def _read_layouts():
    layouts = {}
    for line in _lines("wire"):
        first, rest = line.split(maxsplit=1)
        if rest.startswith("= "):
            assert first not in layouts, f"{first} is defined twice"
            layout = layouts[first] = Layout(_words_by_frame(rest[2:]))
        elif first == "e.g.":
            layout.examples.append([b"".join(map(_literal, words)) for words in _words_by_frame(rest)])
        else:
            assert first in ("flags", "values"), line
            layout.constants |= {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", rest)}
    return layouts


LAYOUTS = _read_layouts()
VECTORS = {name: bytes.fromhex(digits) for name, digits in (line.rsplit(maxsplit=1) for line in _lines("vectors"))}


class Mismatch(Exception):
    """The bytes do not have the layout."""


class _Reader(io.BytesIO):
    @property
    def has_more(self):
        return self.tell() < len(self.getvalue())

    def take(self, size):
        if len(data := self.read(size)) < size:
            raise Mismatch("the frame is too short")
        return data

    def expect(self, constant):
        if self.take(len(constant)) != constant:
            raise Mismatch(f"{constant.hex()} is missing")

    def fields(self, words):
        found = {}
        for word in words:
            name, _, kind = word.partition(":")
            if word.startswith("zre("):
                self.expect(bytes((0xAA, 0xA1, int(word[4:-1]), 2)))
                self.take(2)
            elif not kind:
                self.expect(_literal(word))
            elif self.has_more or not kind.endswith("?"):
                found[name] = self.value(kind.rstrip("?"), found)
        return found

    def value(self, kind, earlier=()):
        kind = ALIASES.get(kind, kind)
        if "*" in kind:
            return self.several(*kind.split("*", 1), earlier)
        if kind in NUMBERS:
            return struct.unpack(NUMBERS[kind], self.take(struct.calcsize(NUMBERS[kind])))[0]
        if kind in TEXTS:
            return self.value(TEXTS[kind]).decode()
        if kind == "dictionary":
            return {self.value("string"): self.value("longstr") for _ in range(self.value("u32"))}
        if kind.startswith("bytes"):
            return self.take(int(kind[5:]))
        return SimpleNamespace(**self.fields(LAYOUTS[kind].frames[0]))

    def several(self, counter, kind, earlier):
        if counter:
            values = [self.value(kind) for _ in range(earlier[counter] if counter in earlier else self.value(counter))]
        else:
            values = [self.value(kind) for _ in iter(lambda: self.has_more, False)]
        return bytes(values) if kind == "byte" else values


def parse(name, frames):
    """The fields of a message. Raises Mismatch, also for bytes that are left over."""
    layout, found = LAYOUTS[name].frames, {}
    if layout[-1] == ["content:frames"]:
        layout = layout[:-1]
        frames, found["content"] = frames[: len(layout)], frames[len(layout) :]
    if len(frames) != len(layout):
        raise Mismatch("the number of frames differs")
    for words, frame in zip(layout, frames, strict=True):
        reader = _Reader(frame)
        found |= reader.fields(words)
        if reader.has_more:
            raise Mismatch("the frame is too long")
    return SimpleNamespace(**found)


def example(name):
    return parse(name, LAYOUTS[name].examples[0])


def _pack_value(kind, value):
    kind = ALIASES.get(kind, kind)
    if "*" in kind:
        counter, element = kind.split("*", 1)
        count = _pack_value(counter, len(value)) if counter in NUMBERS else b""
        return count + b"".join(_pack_value(element, one) for one in value)
    if kind in NUMBERS:
        return struct.pack(NUMBERS[kind], value)
    if kind in TEXTS:
        return _pack_value(TEXTS[kind], value.encode())
    if kind == "dictionary":
        items = (_pack_value("string", key) + _pack_value("longstr", text) for key, text in value.items())
        return _pack_value("u32", len(value)) + b"".join(items)
    return value if kind.startswith("bytes") else pack(kind, **value)[0]


def _pack_word(word, fields):
    name, _, kind = word.partition(":")
    if word.startswith("zre("):
        return struct.pack(">HBBH", 0xAAA1, int(word[4:-1]), 2, fields["sequence"])
    if not kind:
        return _literal(word)
    return b"" if kind.endswith("?") and name not in fields else _pack_value(kind.rstrip("?"), fields[name])


def pack(name, /, content=(), **fields):
    """The frames of a message. A field with a layout of its own is a dict."""
    layout = [words for words in LAYOUTS[name].frames if words != ["content:frames"]]
    return [*(b"".join(_pack_word(word, fields) for word in words) for words in layout), *content]
