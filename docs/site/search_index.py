"""Makes the index for the search of the site, with Pagefind. ``static/search.js`` asks it."""

from __future__ import annotations

import base64
import html
import json
import re
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

#: The factor for the score of pages, by the beginning of their path. Pages of the manual come before the background;
#: pages with 0 only list or repeat others.
RANKS = {
    "docs/index": 0,
    "docs/reference/speed/performance": 1,
    **dict.fromkeys(("docs/reference/speed/", "docs/reference/protocol/", "docs/contributors/"), 0.6),
    "docs/reference/sockets/index": 1,
    "docs/reference/sockets/": 0.5,
    "docs/": 1,
    "examples/README": 1,
    "README": 0.5,
    "CHANGELOG": 0.3,
    **dict.fromkeys(("_", "genindex", "py-modindex", "search", "index"), 0),
    "reference/": 0.4,
    "": 0.6,
}
#: Pagefind's own user interfaces, and what else the search page does not load.
UNUSED = re.compile(r"pagefind-(?!entry)")


def words_of_pages(index: str) -> dict[str, str]:
    """For each page, its line in docs/index.md and the other words that people use for its subject."""
    others = tomllib.loads(Path(__file__).with_name("search_words.toml").read_text(encoding="utf-8"))
    rows = re.findall(r"^\| \[([^]]*)\]\(([^)#]+)\.md\) \| (.*) \|", index, re.MULTILINE)
    unknown = others.keys() - {page for _, page, _ in rows}
    assert not unknown, f"search_words.toml names pages that docs/index.md lacks: {unknown}"
    return {
        f"docs/{page}.html".replace("docs/../", ""): f"{title} {task} {others.get(page, '')}"
        for title, page, task in rows
    }


def write_index(site: Path, index: str) -> None:
    """Write search-index.js, with all files that Pagefind makes for the pages."""
    words = words_of_pages(index)
    with tempfile.TemporaryDirectory() as folder:
        for path in site.rglob("*.html"):
            name = path.relative_to(site).as_posix()
            if rank := next(rank for start, rank in RANKS.items() if name.startswith(start)):
                marks = "".join(
                    f'<i data-pagefind-meta="{key}[title]" title="{html.escape(str(value))}"></i>'
                    for key, value in {"rank": rank, "words": words.get(name, "")}.items()
                )
                text = re.sub(
                    "<article [^>]*>", lambda _, marks=marks: f"<article data-pagefind-body>{marks}", _read(path)
                )
                (copy := Path(folder, name)).parent.mkdir(parents=True, exist_ok=True)
                copy.write_text(text, encoding="utf-8")
        options = ("--site", folder, "--exclude-selectors", ".headerlink", "--keep-index-url", "--silent")
        subprocess.run([sys.executable, "-m", "pagefind", *options], check=True)
        made = Path(folder, "pagefind")
        files = {
            path.relative_to(made).as_posix(): base64.b64encode(path.read_bytes()).decode()
            for path in made.rglob("*.*")
            if not UNUSED.match(path.name)
        }
    (site / "search-index.js").write_text(f"const PAGEFIND_FILES = {json.dumps(files)};\n", encoding="utf-8")


def _read(path: Path) -> str:
    """A page with the id of each section at its heading, where Pagefind looks for it."""
    return re.sub(r'<section (id="[^"]*")>\s*<(h\d)>', r"<section><\2 \1>", path.read_text(encoding="utf-8"))
