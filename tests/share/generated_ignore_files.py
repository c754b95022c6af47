"""Random ignore files, and a folder in which they match often."""

import random

from tests.share.hall import fill
from zyre.errors import InvalidConfig
from zyre.share.ignoring.preview import preview

_FOLDERS = ("", "Docs/", "Docs/private/", "Docs/private/a/", "Docs/a/", "a/", "a/Docs/", "a/Docs/private/", "my café/")
_NAMES = ("b", "b.key", "Ab.log", "né", "#c", "x y")
FILES = (*(folder + name for folder in _FOLDERS for name in _NAMES), "private", "ab/a", "a/b[1]", "a/!d", "a/end ")

_PLAIN = ("Docs", "Docs", "private", "private", "a", "a", "b", "b.key", "né", "my café", "x y", "docs", "B.KEY")
_WILD = ("*", "*", "**", "**", "*.key", "*.log", "?", "n?", "n??", "*b*", "a*", "[a-c]", "[!a]*", "[AD]*", "a[!x]b")
_ESCAPED = (r"b\[1\]", r"\#c", r"x\ y", r"\!d")
OF_GIT = (*_PLAIN, *_WILD, *_ESCAPED, "***", "**.key", "D**s", "[^D]*", "n[é]", r"end\ ", "end ", "a**", "[[:upper:]]*")
OF_SYNCTHING = (*_PLAIN, *_WILD, *_ESCAPED, "**.key", "D**e", "a**", "*.{key,log}", "{a,Docs}", "{b,p*}", "#c", "n[é]")


def ignore_file(seed, names, prefixes=("", "", "!")):
    chance = random.Random(seed)
    lines = [chance.choice(("*", "/*", "**"))] * (chance.random() < 0.3)
    for _ in range(chance.randint(1, 6)):
        path = "/".join(chance.choices(names, k=chance.choice((1, 1, 1, 2, 2, 3))))
        line = chance.choice(prefixes) + chance.choice(("", "", "/")) + path + chance.choice(("", "", "", "/"))
        lines.insert(chance.randint(0, len(lines)), line)
    return "".join(f"{line}\n" for line in lines)


def folder_with(root, files=FILES):
    return fill(root, dict.fromkeys(files, b"1"))


def sent_by_zyre(root):
    """Return the files that zyre would send, or None if it would pause."""
    try:
        return set(preview(root, "papers").sent)
    except InvalidConfig:
        return None
