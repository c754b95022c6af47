import pytest

from tests.damage.page_formats import open_page
from zyre.web.pages.talk.deck import Deck


@pytest.fixture
def open_deck(stack, tmp_path):
    """Reads a file of slides, without a server."""
    page = stack.enter_context(open_page("talk", tmp_path / "data"))
    stack.callback(page.close)
    return lambda path: Deck(page, path)
