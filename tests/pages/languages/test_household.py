"""The steps for trusting a household in other languages."""

import pytest

from tests.pages.languages import MADE_UP, flaws, open_in


@pytest.mark.full
def test_no_step_is_forgotten(web, browser):
    page = open_in(browser, web("chat", "--encrypt").serving["setup"], MADE_UP)
    page.until("!document.querySelector('#setup').hidden")
    name = page.run("document.querySelector('#name').textContent")
    for index in range(page.run("document.querySelector('select').length")):
        page.run(f"Object.assign(document.querySelector('select'), {{ selectedIndex: {index} }}).onchange()")
        assert flaws(page, name) == []
