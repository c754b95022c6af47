"""A PDF as slides."""

import io
import os

import pytest
from PIL import Image

from tests.pages.talk.pdfs import LOCKED, page, pdf
from tests.support.nodes import until
from zyre.errors import InvalidConfig
from zyre.web.pages.talk.pdf_reader import draw_page
from zyre.web.site.page import Refusal

pytestmark = pytest.mark.slow


@pytest.mark.full
@pytest.mark.parametrize("noted", [page("One", comment="secret"), page("One", (1920, 540), right="secret")])
def test_notes_are_neither_in_the_picture_nor_in_its_text(tmp_path, noted):
    path = pdf(tmp_path / "a.pdf", page("One"), noted, creator="LaTeX with Beamer class")
    (_, *plain), (text, *pictures) = draw_page(path, 0), draw_page(path, 1)
    assert (text.text, text.notes, pictures == plain) == ("One", "secret", True)


@pytest.mark.full
@pytest.mark.parametrize("size", [(16, 9), (1_600_000, 900_000)])
def test_a_page_of_any_size_gets_the_pixels_of_a_screen(tmp_path, size):
    _, *pictures = draw_page(pdf(tmp_path / "a.pdf", page("One", size)), 0)
    assert [Image.open(io.BytesIO(picture)).width for picture in pictures] == pytest.approx([1920, 3840], abs=1)


@pytest.mark.full
@pytest.mark.parametrize(
    ("write", "cause"),
    [
        (lambda path: pdf(path, page("One"), trailer=LOCKED), "has a password"),
        (lambda path: os.truncate(pdf(path, page("One")), 100), "is damaged"),
        (lambda path: os.truncate(pdf(path, page("One")), 2 << 30), "has over 1 GiB"),
        (lambda path: pdf(path, *[page("")] * 5001), "has 5001 pages"),
        (pdf, "has no pages"),
    ],
)
def test_an_unreadable_pdf_is_named_with_its_cause(open_deck, tmp_path, write, cause):
    write(tmp_path / "a.pdf")
    with pytest.raises(InvalidConfig, match=rf"a\.pdf cannot be read: .*{cause}"):
        open_deck(tmp_path / "a.pdf")


@pytest.mark.full
def test_a_damaged_page_costs_only_itself(open_deck, tmp_path, caplog):
    pages = open_deck(pdf(tmp_path / "a.pdf", page("One"), None, page("Three"))).pdf
    with pytest.raises(Refusal, match="page 2 cannot be read: it is damaged"):
        pages.text(1)
    assert (pages.text(2).text, "a.pdf, page 2" in caplog.text) == ("Three", True)


@pytest.mark.full
def test_only_the_next_pages_are_drawn_in_advance(open_deck, tmp_path):
    pages = open_deck(pdf(tmp_path / "a.pdf", *[page("One")] * 9)).pdf
    for _ in range(9):
        pages.prepare(4)
    assert sorted(path.name[0] for path in tmp_path.rglob("*-small.jpg")) == ["4", "5", "6"]


@pytest.mark.full
def test_guests_get_the_pages_up_to_the_current_one_as_they_were_last_saved(web, guest, tmp_path):
    path = pdf(tmp_path / "a.pdf", page("One", comment="secret"), *[page("secret")] * 4)
    host = web("talk", path)
    mia, speaker = guest(host.url), guest(host.host_url)
    assert "secret" not in mia.post("slides").text + mia.post("page_text", index=0).text
    assert speaker.call("page_text", index=0) == {"text": "One", "notes": "secret"}
    for call in ("page_picture", "page_text"):
        assert [mia.post(call, index=index).status_code for index in (0, 1, -1)] == [200, 409, 409]
    assert mia.post("picture", name="a.pdf").status_code == 409

    path.write_bytes(path.read_bytes()[:100])
    until(lambda: "is damaged" in speaker.call("slides")[0]["problem"])
    assert not speaker.write({"slide": 4})
    assert mia.call("page_text", index=4)["text"] == "secret"
    pdf(path, page("Saved again"))
    until(lambda: "Saved again" in mia.post("page_text", index=0).text)


@pytest.mark.full
def test_a_stranger_with_another_pdf_has_another_digest(open_deck, tmp_path):
    digests = [open_deck(pdf(tmp_path / "a.pdf", page(text))).digest for text in ("Bees", "Bees", "Taxes")]
    assert digests[0] == digests[1] != digests[2]
