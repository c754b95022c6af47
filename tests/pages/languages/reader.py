"""A guest that follows English steps on a page in another language, and notes each flaw on the way."""

import json
import re
from functools import cache

from zyre.web.files.client_folder import CLIENT
from zyre.web.site.app import PAGES

_PLACEHOLDER = re.compile(r"\{\{\w+\}\}")
#: Texts of the steps that a page composes, each with the script that does so.
_COMPOSED = {
    "100%": "format.percent(1)",
    "1 / 2": "`${format.number(1)} / ${format.number(2)}`",
    "Questions (1)": "`${t('questions')} (${format.number(1)})`",
    "1 photo on the computer": "t('summary-here', { amounts: format.list([t('amount-photo', { count: 1 })]) })",
    "Live": "t('live-off')",
}


def _texts(folder, language):
    return [item for path in folder.rglob(f"{language}.json") for item in json.loads(path.read_bytes()).items()]


@cache
def _words(language):
    text = _PLACEHOLDER.sub(" ", " ".join(text for _, text in _texts(PAGES.parent, language)))
    return set(re.findall("[a-zß-ÿ]{2,}", text.lower()))


def _english_test(language):
    """In another script, each Latin word is suspect. In German, Intl adds words that no catalogue has."""
    is_latin = language == "de"
    listed = sorted(_words("en") - _words(language) if is_latin else _words(language))
    return f"""{{ const listed = new Set({json.dumps(listed)});
        window.isEnglish = (text) => text.toLowerCase().match(/[a-zß-ÿ]{{2,}}/g)
            ?.some((word) => listed.has(word) === {json.dumps(is_latin)}); }}"""


class Reader:
    """Stands for a page from `open_in`. ``own_texts`` are those of users, and must appear as they are."""

    def __init__(self, page, language, own_texts):
        self._page, self._own_texts = page, sorted(own_texts, key=len, reverse=True)
        self.flaws = set()
        page.before_load(_english_test(language))

    def __getattr__(self, name):
        return getattr(self._page, name)

    def read(self):
        found = self.run(f"flawsOfLanguage({json.dumps(self._own_texts)}, isEnglish)")
        self.flaws |= {f"{self.run('location.pathname')} {flaw}" for flaw in found}

    def says(self, english):
        self._page.says(self._translated(english))
        self.read()

    def tap(self, english):
        text = self._translated(english)
        self.read()
        self._page.tap(text)

    def _translated(self, english):
        self.until("document.dir && document.querySelector('.zyre-language')")
        if english in self._own_texts:
            return english
        script = _COMPOSED.get(english) or self._lookup(english)
        return self.run(f"import(new URL('page.js', location)).then(({{ t, format }}) => {script})")

    def _lookup(self, english):
        """Return the script for the shortest text that contains some English words."""
        folders = (PAGES / (self.run("location.pathname").strip("/") or "home"), CLIENT)
        count = re.match(r"\d*", english)[0]
        wanted = re.sub(r"^\d+", "{{count}}", english)
        fitting = [item for folder in folders for item in _texts(folder, "en") if wanted in item[1]]
        key, text = min(fitting, key=lambda item: len(item[1]))
        part = r".split('\n')[0]" if "\n" in text else ""  # the default options of a question
        return f"t({key.partition('_')[0]!r}, {{ count: {count or 1} }}){part}"
