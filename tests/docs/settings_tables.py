"""Writes the tables of docs/reference/settings.md from docstrings: ``python -m tests.docs.settings_tables``."""

import ast
import inspect
import re
from itertools import pairwise
from pathlib import Path

import zyre
from tests.house.manual import is_paragraph

PAGE = Path(__file__).parents[2] / "docs/reference/settings.md"


def shown(name, value):
    if isinstance(value, int) and value % 1024 == 0 and re.search("bytes|octets|chunk_window|hello|header_value", name):
        return next(
            f"{value >> bits} {unit}" for bits, unit in ((30, "GiB"), (20, "MiB"), (10, "KiB")) if value >> bits
        )
    return f"{value:,g}" if type(value) in (int, float) else f"`{value!r}`"


def beginning(text):
    """The first sentences, as many as fit into a cell. The API reference has the whole text."""
    sentences = re.split(r"(?<=\.) ", text)
    while len(sentences) > 1 and is_paragraph(" ".join(sentences)):
        sentences.pop()
    return " ".join(sentences)


def table(kind):
    rows, defaults = [f"| field of `{kind.__name__}` | default | meaning |", "|---|---|---|"], kind()
    for field, text in pairwise(ast.parse(inspect.getsource(kind)).body[0].body):
        if isinstance(field, ast.AnnAssign) and isinstance(text, ast.Expr):
            meaning = beginning(" ".join(text.value.value.replace("``", "`").split()))
            meaning = re.sub(r"docs/reference/([\w-]+)\.md", r"[\1](\1.md)", meaning)
            rows.append(
                f"| `{field.target.id}` | {shown(field.target.id, getattr(defaults, field.target.id))} | {meaning} |"
            )
    return "\n".join(rows) + "\n"


def current_page():
    return re.sub(
        r"\| field of `(\w+)`.*\n(?:\|.*\n)*", lambda found: table(getattr(zyre, found[1])), PAGE.read_text("utf-8")
    )


if __name__ == "__main__":
    PAGE.write_text(current_page())
