"""Writes the tables of docs/reference/settings.md from docstrings: ``python -m tests.docs.settings_tables``."""

import ast
import inspect
import re
from itertools import pairwise
from pathlib import Path

import zyre

PAGE = Path(__file__).parents[2] / "docs/reference/settings.md"
#: Fields that few programs change. The page lists their names and defaults, and leaves their meaning to the docstrings.
RARE = {
    "Timing": "ask verify prove prove_next ping handshake redial alone farewell news confirm tally resend disk_retry",
    "Limits": "header_value hello inbox_messages mailbox_reserve backlog beacons beacon_datagrams refusals handshakes "
    "strangers window_messages window_bytes chunk_bytes chunk_window batch batch_octets service_bytes members",
    "NodeConfig": "",
    "GossipConfig": "remember_lasting ping silence patience retry probe damping remembered neighbours unread plain",
}


def shown(name, value):
    if isinstance(value, int) and value % 1024 == 0 and re.search("bytes|octets|chunk_window|hello|header_value", name):
        return next(
            f"{value >> bits} {unit}" for bits, unit in ((30, "GiB"), (20, "MiB"), (10, "KiB")) if value >> bits
        )
    return f"{value:,g}" if type(value) in (int, float) else f"`{value!r}`"


def is_paragraph(text):
    """Whether a text is too long for a narrow column. A span of code counts as one word."""
    prose = re.sub(r"`[^`]*`", "code", text).replace("...", "")
    return sum(any(map(str.isalnum, word)) for word in prose.split()) > 30 or len(re.split(r"[.?!] +", prose)) > 2


def beginning(text):
    """The first sentences, as many as fit into a cell. The API reference has the whole text."""
    sentences = re.split(r"(?<=\.) ", text)
    while len(sentences) > 1 and is_paragraph(" ".join(sentences)):
        sentences.pop()
    return " ".join(sentences)


def table(kind):
    rows, rare, defaults = [f"| field of `{kind.__name__}` | default | meaning |", "|---|---|---|"], [], kind()
    for field, text in pairwise(ast.parse(inspect.getsource(kind)).body[0].body):
        if isinstance(field, ast.AnnAssign) and isinstance(text, ast.Expr):
            name = field.target.id
            default = shown(name, getattr(defaults, name))
            if name in RARE[kind.__name__].split():
                rare.append(f"| `{name}` | {default} |")
                continue
            meaning = beginning(" ".join(text.value.value.replace("``", "`").split()))
            meaning = re.sub(r"docs/reference/([\w-]+)\.md", r"[\1](\1.md)", meaning)
            rows.append(f"| `{name}` | {default} | {meaning} |")
    if rare:
        rows += ["", "| rarely changed | default |", "|---|---|", *rare]
    return "\n".join(rows) + "\n"


def current_page():
    return re.sub(
        r"\| field of `(\w+)`.*\n(?:\n?\|.*\n)*",
        lambda found: table(getattr(zyre, found[1])),
        PAGE.read_text("utf-8"),
    )


if __name__ == "__main__":
    PAGE.write_text(current_page())
