"""The wall says which guest has added a picture, and when."""

import pytest

from tests.pages.content import photo
from zyre.web.pages.photos.looks import key_of

pytestmark = [pytest.mark.slow, pytest.mark.full]


def credits_to(page, name, author):
    line = "document.querySelector('#viewer .byline')"
    page.touch(f'#wall [alt="{name}"]')
    page.until(f"{line}.firstChild.textContent === {author!r} && /\\d/.test({line}.lastChild.textContent)")
    page.touch("#close")
    page.until("!viewer.open && history.state === null")


@pytest.mark.parametrize("options", [(), ("--hearts",)])
def test_names_reach_other_guests_and_outlast_an_undo_and_a_restart(web, browser, guest, tmp_path, options):
    photo(tmp_path / "wall" / "host.jpg", (60, 40))
    host = web("photos", tmp_path / "wall", *options)
    phone, cousin, mia = browser.open(host.url), browser.open(host.url), guest(host.url)
    phone.choose(photo(tmp_path / "ken.jpg", (60, 40)))
    credits_to(cousin, "ken.jpg", "A guest")
    phone.says("1 sent")
    phone.tap("Add your name")
    phone.until("document.activeElement.id === 'author'")
    phone.call("Input.imeSetComposition", text="けん", selectionStart=2, selectionEnd=2)
    mia.upload("mia.jpg", photo(tmp_path / "mia.jpg", (60, 40)).read_bytes())
    phone.until("count.textContent === '3 pictures'")
    phone.type("健")
    phone.tap("Done")
    credits_to(cousin, "ken.jpg", "健")
    mia.call("restore", ticket=mia.call("remove", name="mia.jpg"))
    host.stop()
    late = browser.open(web("photos", tmp_path / "wall", *options).url)
    for name, author in {"host.jpg": "", "ken.jpg": "健", "mia.jpg": "Mia"}.items():
        credits_to(late, name, author)
    photo(tmp_path / "other.jpg", (90, 60)).replace(tmp_path / "wall" / "mia.jpg")
    credits_to(late, "mia.jpg", "")


def test_a_guest_signs_only_its_own_pictures(web, browser, guest, tmp_path):
    photo(tmp_path / "wall" / "host.jpg", (60, 40))
    host = web("photos", tmp_path / "wall")
    mia, tom, longest = guest(host.url), guest(host.url, name="Tom"), "m" * 251 + ".jpg"
    name = mia.upload(longest, photo(tmp_path / "mia.jpg", (60, 40)).read_bytes()).json()["name"]
    tom.upload("tom.jpg", photo(tmp_path / "tom.jpg", (60, 40)).read_bytes())
    note = {"uuid": mia.uuid, "name": "Mia", "time": 1}
    assert tom.write({f"added {key_of(tmp_path / 'wall', 'host.jpg')}": note})
    assert tom.write({f"name {mia.uuid}": "Tom"})
    tom.call("sign", name=" Tom\u202e  B. ")
    page = browser.open(host.url)
    for file, author in {"tom.jpg": "Tom B.", name: "Mia", "host.jpg": ""}.items():
        credits_to(page, file, author)
