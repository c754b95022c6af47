"""Measures of Markdown. ``python -m tests.house.manual [FOLDER]`` counts the words of a manual."""

import re
import sys
from pathlib import Path

#: A longer text is hard to read in a narrow column.
MOST_WORDS_IN_A_CELL = 30
MOST_SENTENCES_IN_A_CELL = 2


def count_words(text):
    """Code counts, too. The bars and rulers of tables do not."""
    return sum(any(map(str.isalnum, word)) for word in text.split())


def words_below(folder):
    return sum(count_words(page.read_text("utf-8")) for page in folder.rglob("*.md"))


def cells(text):
    """The cells of all tables."""
    rows = re.findall(r"(?m)^ *\|(.*)\|$", re.sub(r"(?ms)^```.*?^```", "", text))
    return [cell.strip() for row in rows for cell in re.split(r"(?<!\\)\|", row)]


def is_paragraph(cell):
    """A span of code counts as one word."""
    prose = re.sub(r"`[^`]*`", "code", cell).replace("...", "")
    return count_words(prose) > MOST_WORDS_IN_A_CELL or len(re.split(r"[.?!] +", prose)) > MOST_SENTENCES_IN_A_CELL


def commits(text):
    """Words that look like the hash of a commit. Code blocks are left out, because they have example bytes."""
    prose = re.sub(r"(?ms)^```.*?^```|\(\w+\)\.jpg", "", text)
    return re.findall(r"\b(?=\w*\d)(?=\w*[a-f])(?:[0-9a-f]{7,12}|[0-9a-f]{40})\b", prose)


if __name__ == "__main__":
    print(words_below(Path(sys.argv[1] if sys.argv[1:] else "docs")))
