"""Opens pages in a language. A made-up one shows the texts that were forgotten or are cut off."""

import json
from pathlib import Path

from tests.web.browser import PHONE

#: Each text of the catalogues has accents, and is a third longer. Intl writes Greek, so no plain Latin word is left.
MADE_UP = "made-up"
_SCRIPT = Path(__file__).with_name("made-up.js")


def open_in(browser, url, language, size=PHONE, *arguments, **options):
    """Open a page in a Chromium that is set to a language."""
    page = browser.open("about:blank", size, *arguments, **options)
    agent, accepted = page.run("navigator.userAgent"), "en" if language == MADE_UP else language
    page.call("Emulation.setUserAgentOverride", userAgent=agent, acceptLanguage=accepted)
    if language == MADE_UP:
        page.before_load(f"{{ {_SCRIPT.read_text('utf-8')} }}")
    page.go(url)
    return page


def flaws(page, *own_texts):
    """The flaws that a page in the made-up language shows now. ``own_texts`` are those of users."""
    return page.run(f"flawsOfLanguage({json.dumps(sorted(own_texts, key=len, reverse=True))})")
