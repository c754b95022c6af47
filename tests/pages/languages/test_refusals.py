"""Each refusal that a guest can meet is in the guest's language. The list of refusals comes from the source."""

import json
import re

import httpx
import pytest

from tests.pages.host import below
from tests.pages.languages import open_in
from tests.pages.languages.sentences import VALUE, all_sentences
from tests.pages.languages.test_catalogues import FOLDERS, FORMS, PLACEHOLDER, SHARED, english_of, read
from tests.pages.languages.test_mechanism import PROGRAM, folder, join, site  # noqa: F401, fixtures
from tests.web.conftest import node  # noqa: F401, a fixture
from tests.web.http_client import LOCAL, unlock
from zyre.web.files.client_folder import CLIENT
from zyre.web.files.refusal_pages import recognize
from zyre.web.site.app import PAGES

#: Texts that need no translation, each by some of its words or by its file.
EXEMPT = {
    "the terminal shows it": ("web/stores/lineage.py", "No phone yet", "guests= gives more", "process has no more"),
    "the page reconnects, and does not show it": ("too slow", "another gateway serves", "no hello in time"),
    "only the console shows it": ("skips a message", "zyre-elements.js", "zyre-read-only.js"),
    "the answer has begun, so it just breaks off": ("it has changed while it was sent",),
    "the page says it in its own words": ("has no link for guests", "not the address of a page"),
    "a page gets false, and only a device gets the text": ("was changed by another writer",),
    "it is for an app or a script, not for a page": ("no WebSocket at this path", "inbox/dav.py", "inbox/logins.py"),
    "it is part of a translated sentence": (
        *("a page in a crowd reaches", "the disk of the host cannot be written (", "it must be converted, and"),
        f"{VALUE} {VALUE} not sent yet",
    ),
    "it is advice on the setup, which only the host can follow": (
        *("Content-Security-Policy blocks", "A page with https", 'Does "zyre web" run', "Another server than zyre"),
        *("serve it with groups=", "Vite gets no answer", "the peer takes no requests"),
        "serve the page with --function",
    ),
    "a page that works never causes it; guests read a translated 'Not sent' before it": (
        *("like a message of zyre itself", "services of zyre itself", "belong to zyre itself"),
        *("belongs to zyre itself", "a group of zyre itself", "is too complex", "subscribes to at most"),
        *("This store cannot be written", "has an outdated zyre.js"),
    ),
}
#: Sentences that reach a page as a RoomError with this `why`, although the code does not say so beside them.
BY_WHY = {
    "store": ("A page has at most", "There is no store", "shares no files"),
    "barrier": (" barriers ",),
    "value": ("neither a map nor a counter", "was not written", "In a crowd, the function", "guest_values.py"),
    "disk": ("the disk of the host is nearly full",),
}
SCRIPT = (CLIENT / "zyre-refusals.js").read_text("utf-8")
GENERAL_TEXTS = dict(re.findall(r'^  (\w+): "(said-[\w-]+)",$', SCRIPT, re.MULTILINE))
BROWSER = {"Accept": "text/html", "User-Agent": "Mozilla/5.0"}


def matches(sentence, words):
    return any(one in sentence.text or sentence.file.endswith(one) for one in words)


def why_of(sentence):
    whys = (why for why, words in BY_WHY.items() if matches(sentence, words))
    return next(whys, sentence.code if sentence.call == "RoomError" else "")


def page_of(sentence):
    return PAGES / re.sub(r"^web/pages/|/.*", "", sentence.file)


def sentences_for_guests():
    """Leaves out the English that a shared script gives to `t`: its key finds the translation."""
    labels = [text for one in SHARED for key, text in read(one).items() if key.startswith("zyre-")]
    labels = [re.sub(r"\b(it|them)\b", VALUE, PLACEHOLDER.sub(VALUE, text)) for text in labels]
    return [
        sentence
        for sentence in all_sentences()
        if not any(matches(sentence, words) for words in EXEMPT.values())
        and re.sub(r"\b(it|them)\b", VALUE, sentence.text.replace(r"\u2011", "\u2011")) not in labels
    ]


def without_first_sentence(text):
    """A value before a sentence is another sentence, which is checked by itself."""
    return re.sub(rf"^{VALUE}\.? (?=[A-Z])", "", text)


def has_text(sentence):
    english = english_of(page_of(sentence))
    if f"refusal-{sentence.code}" in english or GENERAL_TEXTS.get(why_of(sentence)) in english:
        return True
    parts = re.split(r"(?<=[.?]) ", without_first_sentence(sentence.text))
    return bool(recognize(sentence.text, english)) or all(recognize(part, english) for part in parts)


def test_each_refusal_has_a_text_in_a_catalogue():
    """test_catalogues.py checks that each such text is in all languages."""
    missing = [f"{one.file}: {one.text}" for one in sentences_for_guests() if not has_text(one)]
    assert missing == [], "add a key refusal-CODE or said-... with this English to the catalogues"


def test_the_search_finds_refusals_and_each_exception_is_needed():
    listed = [one for words in (*EXEMPT.values(), *BY_WHY.values()) for one in words]
    listed += ["may change only its own values", "This link has expired", "it is a PDF", "This file is empty"]
    assert [one for one in listed if not any(matches(sentence, [one]) for sentence in all_sentences())] == []


def test_each_refusal_over_http_has_a_code():
    plain = [one for one in sentences_for_guests() if one.call in ("PlainTextResponse", "HTTPException")]
    assert plain == [], "use refused() of zyre.web.http.refusals"


@pytest.mark.slow
def test_an_arabic_phone_reads_no_english_word_of_a_shared_refusal(site, browser):  # noqa: F811
    sentences = [one for one in sentences_for_guests() if page_of(one) / "texts" not in FOLDERS]
    errors = [{"message": without_first_sentence(one.text), "why": why_of(one)} for one in sentences]
    page = open_in(browser, site.url, "ar")
    page.until("window.explain")
    arabic = " ".join(PLACEHOLDER.sub("", text) for one in SHARED for text in read(one, "ar").values())
    names = set(re.findall("[A-Za-z]+", arabic))  # such as JPEG
    names |= {"nginx", "client", "max", "body", "size", "Caddy"}  # settings of proxies
    for name in ("guest", "guest 2"):  # the computer gives these names to guests who have typed none
        errors.append({"message": f"'cake' belongs to {name}: this link may change only its own values."})
    shown = page.run(f"{json.dumps(errors)}.map(explain)")
    assert [text for text in shown if set(re.findall("[A-Za-z]+", text)) - names] == []


@pytest.mark.slow
def test_a_guest_is_told_whose_value_it_is(web, browser, folder):  # noqa: F811
    url = web(folder, "--group", "SHOP", "--rights", "own").url
    mia, other = (join(open_in(browser, url, "de")) for _ in range(2))
    write = "room.state('SHOP').then((state) => state.set({ 'cake. Big': room.uuid }))"
    assert mia.run(write)
    english = "'cake. Big' belongs to Mia: this link may change only its own values."
    assert other.run(f"{write}.catch((error) => [error.code, error.message])") == ["rights", english]
    other.run(f"void {write}")
    other.says("Das gehört Mia. Du kannst nur deine eigenen Einträge ändern.")


def test_a_refusal_that_a_browser_shows_as_a_page_is_translated(site):  # noqa: F811
    url = site.url.partition("#")[0]

    def visit(language, path="missing.jpg", **headers):
        with httpx.Client(**LOCAL) as client:
            unlock(client, site)
            return client.get(url + path, headers={**BROWSER, "Accept-Language": language, **headers})

    for language in set(FORMS) - {"en"}:
        answer = visit(language)
        assert answer.status_code == 404
        assert read(CLIENT / "texts/common", language)["refusal-not-found"] in answer.text
    assert [visit("en").text, visit("de", Accept="*/*").text] == ["Not Found"] * 2
    advice = visit("de", "", Host="unknown.example")
    assert advice.status_code == 403
    assert re.search("Zeige das dem Gastgeber: .*--host unknown.example", advice.text)


@pytest.mark.slow
def test_a_link_to_a_refused_call_shows_the_translation_of_its_page(web, browser, folder):  # noqa: F811
    (folder / "program.py").write_text(PROGRAM)
    page = join(open_in(browser, below(web("--add", folder, "--only", "chat").url, "shop"), "de"))
    page.go(page.run("room.address('add', { name: '<b>Tee' })"))
    page.says("<b>Tee passt nicht.")
