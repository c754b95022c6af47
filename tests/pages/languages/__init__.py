"""Opens pages in a language. A made-up one shows the texts that were forgotten or are cut off."""

import json
from pathlib import Path

from tests.web.browser import PHONE
from tests.web.engines.webkit import WebKit
from zyre.web.files.client_folder import CLIENT

#: Each text of the catalogues has accents, and is a third longer. Intl writes Greek, so no plain Latin word is left.
MADE_UP = "made-up"


def open_in(browser, url, language, size=PHONE, *arguments, **options):
    """Open a page in a Chromium or WebKit that is set to a language."""
    accepted = "en" if language == MADE_UP else language
    if isinstance(browser, WebKit):
        page = browser.open("about:blank", size, *arguments, **options, language=accepted)
    else:
        page = browser.open("about:blank", size, *arguments, **options)
        page.call("Emulation.setUserAgentOverride", userAgent=page.run("navigator.userAgent"), acceptLanguage=accepted)
    if language == MADE_UP:
        page.before_load(f"globalThis.sharedSentences = {json.dumps(_shared_sentences())}")
    for name in ("flaws.js", "made-up.js") if language == MADE_UP else ("flaws.js",):
        page.before_load(f"{{ {Path(__file__).with_name(name).read_text('utf-8')} }}")
    page.go(url)
    return page


def _shared_sentences():
    """The English by which a page recognizes sentences of the server. An English browser does not get it."""
    catalogues = (json.loads(path.read_bytes()) for path in CLIENT.rglob("en.json"))
    return {key: text for texts in catalogues for key, text in texts.items() if key.startswith("said-")}


def flaws(page, *own_texts):
    """The flaws that a page in the made-up language shows now. ``own_texts`` are those of users."""
    return page.run(f"flawsOfLanguage({json.dumps(sorted(own_texts, key=len, reverse=True))})")
