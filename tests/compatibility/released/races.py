"""Races within the tests of a release, which fail now and then with any version of the package.

Each entry adds a wait to the copy that runs. It never changes an assertion: that needs an entry in `corrections.py`.
"""

from typing import NamedTuple


class Race(NamedTuple):
    commit: str
    reason: str
    file: str
    text: str
    mended: str


RACES = [
    Race(
        "8a5a45de",
        "three pages join as Mia at once, and the test expects that the first one gets no number",
        "tests/web/test_browser.py",
        "mia, other = browser.open(site.url), browser.open(site.url)\n        wall =",
        "mia, _, other = browser.open(site.url), until(lambda: node.peers), browser.open(site.url)\n        wall =",
    ),
    Race(
        "8a5a45de",
        "the notes are read-only until their text has arrived, and the test may type before that",
        "tests/pages/hosting/test_devices.py",
        'laptop.fill("textarea", "Milk")',
        """laptop.until("!document.querySelector('textarea').readOnly"); laptop.fill("textarea", "Milk")""",
    ),
    Race(
        "8a5a45de",
        "the doctor listens for six seconds, and a peer takes about as long to connect back through a firewall",
        "tests/lan/doctor/test_doctor.py",
        "ward.firewall(getattr(ward, place), rule)",
        "ward.firewall(getattr(ward, place), rule); ward.seconds += 3",
    ),
]
