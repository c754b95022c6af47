"""A "needs ..." message names the extra, and the place in the manual that says how to install it."""

import re

from tests.house.checks import ROOT
from zyre.support.installation import missing_module


def test_the_advice_names_the_extra_and_a_section_of_the_manual():
    advice = missing_module("pillow_heif", "web")
    assert re.match(r"pillow_heif; .*extra 'web'", advice)
    page, section = re.search(r" (docs/\S+)#(\w+)", advice).groups()
    assert f"\n## {section.capitalize()}\n" in (ROOT / page).read_text("utf-8")


def test_the_advice_sends_nobody_to_an_index_and_shows_guests_no_path():
    assert not re.search(r"pip |\n|\s/|:\\", missing_module("PIL", "web"))


def test_no_extra_is_advised_for_a_standard_module():
    assert "extra" not in missing_module("_ssl")
