"""The review shows the stars of other programs, and keeps their notes."""

import os

import pytest
from PIL import Image, PngImagePlugin

from tests.pages.content import photo
from tests.pages.photos.test_order import shot as shot_at
from zyre.web.pages.review import other_writers
from zyre.web.pages.review.rated_photos import stars_of_this_photo
from zyre.web.pages.review.stars import read_stars, write_stars
from zyre.web.site.page import Refusal

BASIC = "http://ns.adobe.com/xap/1.0/"
#: Ways to write a rating: attributes and elements of a description.
FORMS = {
    "attribute": ('xmp:Rating="%s"', ""),
    "single quotes": ("xmp:Label='a > b'\r\n xmp:Rating = '%s'", ""),
    "element": ("", "<xmp:Rating>%s</xmp:Rating>"),
    "other prefix": (f'ns1:Rating="%s" xmlns:ns1="{BASIC}"', ""),
    "no prefix": ("", f'<Rating xmlns="{BASIC}">%s</Rating>'),
    "after a comment": ("", "<!-- <xmp:Rating>1</xmp:Rating> --><xmp:Rating>%s</xmp:Rating>"),
    "after a caption": ("", '<xmp:Label> xmp:Rating="1"</xmp:Label><xmp:Rating>%s</xmp:Rating>'),
    "after a foreign rating": ('xmlns:shop="urn:shop" shop:Rating="1" xmp:Rating="%s"', ""),
}


def xmp(stars, form=FORMS["attribute"]):
    return f"""<x:xmpmeta xmlns:x="adobe:ns:meta/"><rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#">
<rdf:Description rdf:about="uuid:7" xmlns:xmp="{BASIC}" xmp:Nickname="K\u00e4se" {form[0]}>{form[1]}</rdf:Description>
</rdf:RDF></x:xmpmeta>""".replace("%s", str(stars))


@pytest.fixture
def shot(tmp_path, monkeypatch):
    monkeypatch.setattr(other_writers, "_QUIET_PERIOD", 0)
    return photo(tmp_path / "a.JPG", (30, 20))


def sidecar(shot, name, text, encoding="utf-8"):
    (path := shot.with_name(name)).write_bytes(text.encode(encoding))
    return path


@pytest.mark.parametrize("name", ["a.xmp", "a.XMP", "a.JPG.xmp", "a.JPG.XMP", "a.jpg.xmp"])
def test_each_form_is_read_and_only_its_digit_is_written(shot, name):
    for form in FORMS.values():
        shot.with_name("a.JPG.xmp").unlink(missing_ok=True)
        path = sidecar(shot, name, xmp(4, form))
        assert read_stars(shot) == 4, form
        write_stars(shot, 2)
        assert (read_stars(shot), path.read_bytes()) == (2, xmp(2, form).encode())


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
@pytest.mark.parametrize("mark", ["", "\ufeff"])
def test_a_sidecar_keeps_its_encoding(shot, encoding, mark):
    path = sidecar(shot, "a.xmp", mark + xmp(4), encoding)
    assert read_stars(shot) == 4
    write_stars(shot, 2)
    assert path.read_bytes() == (mark + xmp(2)).encode(encoding)


@pytest.mark.parametrize(("value", "stars"), [("4.0", 4), (" +3 ", 3), ("-1", -1), ("9", 5), ("", 0), ("nan", 0)])
def test_values(shot, value, stars):
    sidecar(shot, "a.xmp", xmp(value))
    assert read_stars(shot) == stars


def test_the_percentage_of_windows_is_read_and_kept_in_step(shot):
    path = sidecar(shot, "a.xmp", xmp(75, ('MicrosoftPhoto:Rating="%s"', "")))
    assert read_stars(shot) == 4
    write_stars(shot, 2)
    assert [path.read_bytes().count(part) for part in (b'Photo:Rating="25"', b'xmp:Rating="2"', b"uuid:7")] == [1, 1, 2]


@pytest.mark.parametrize("ending", ["jpg", "png", "webp", "avif", "tif"])
def test_stars_within_a_photo_count_until_a_guest_takes_them_away(tmp_path, ending):
    (notes := PngImagePlugin.PngInfo()).add_itxt("XML:com.adobe.xmp", text := xmp(5, FORMS["element"]))
    path = tmp_path / f"a.{ending}"
    Image.new("RGB", (16, 16)).save(path, xmp=text.encode(), pnginfo=notes, tiffinfo={700: text.encode()})
    before = path.read_bytes()
    assert read_stars(path) == 5
    write_stars(path, 0)
    assert (read_stars(path), path.read_bytes()) == (0, before)


@pytest.mark.parametrize(("tag", "value", "stars"), [(0x4746, 3, 3), (0x4749, 1, 1), (0x4749, 75, 4), (0x4749, 99, 5)])
def test_stars_in_exif(shot, tag, value, stars):
    (exif := Image.Exif())[tag] = value
    Image.new("RGB", (16, 16)).save(shot, exif=exif)
    sidecar(shot, "a.xmp", xmp("", ("", "")))
    assert read_stars(shot) == stars


def test_stars_as_imagemagick_writes_them_into_a_png(tmp_path):
    data = xmp(4).encode()
    lines = ["", "xmp", f"{len(data):8}", data.hex("\n", -36)]
    (notes := PngImagePlugin.PngInfo()).add_text("Raw profile type xmp", "\n".join(lines), zip=True)
    assert read_stars(photo(tmp_path / "a.png", (30, 20), pnginfo=notes)) == 4


def test_stars_in_a_gif(tmp_path):
    Image.new("P", (16, 16)).save(path := tmp_path / "a.gif")
    assert read_stars(path) == 0
    block = b"!\xff\x0bXMP DataXMP" + xmp(4).encode() + bytes([1, *range(255, -1, -1), 0])
    path.write_bytes(path.read_bytes()[:-1] + block + b";")
    assert read_stars(path) == 4


def test_the_later_sidecar_decides(shot):
    own, common = sidecar(shot, "a.JPG.xmp", xmp(1)), sidecar(shot, "a.xmp", xmp(5))
    os.utime(own, (2e8, 2e8))
    assert read_stars(shot) == 5
    os.utime(common, (1e8, 1e8))
    assert read_stars(shot) == 1


def test_pictures_with_one_stem_are_rated_apart(shot):
    twin = photo(shot.with_suffix(".png"), (30, 20))
    sidecar(shot, "a.xmp", xmp(4))
    write_stars(shot, 1)
    assert (read_stars(shot), read_stars(twin)) == (1, 4)


def test_a_damaged_sidecar_is_not_overwritten(shot):
    path = sidecar(shot, "a.JPG.xmp", xmp(4)[:-30])
    with pytest.raises(Refusal, match="cannot be saved"):
        write_stars(shot, 1)
    assert path.read_bytes() == xmp(4)[:-30].encode()


def test_a_raw_twin_is_rated_for_lightroom_and_darktable(shot):
    shot.with_suffix(".CR2").touch()
    write_stars(shot, 3)
    assert [read_stars(shot, [shot.with_name(name)]) for name in ("a.JPG.xmp", "a.CR2.xmp", "a.xmp")] == [3] * 3


def test_a_sidecar_that_another_program_has_left_behind_rates_no_other_photo(shot):
    write_stars(shot, 4)
    os.utime(shot.with_name("a.JPG.xmp"), (1e9, 1e9))
    _, rated = stars_of_this_photo(shot, [], None)
    photo(shot, (20, 20))  # an edit keeps the time of capture
    stars, rated = stars_of_this_photo(shot, [], rated)
    assert stars == 4
    assert stars_of_this_photo(shot_at(shot, "10:00:00"), [], rated)[0] == 0
    shot.unlink()
    _, rated = stars_of_this_photo(shot, [], rated)
    assert stars_of_this_photo(photo(shot, (20, 20)), [], rated)[0] == 4
    assert stars_of_this_photo(photo(shot, (40, 20)), [], rated)[0] == 0
    write_stars(shot, 2)
    assert stars_of_this_photo(shot, [], rated)[0] == 2


@pytest.mark.full
def test_a_phone_adds_a_photo_and_sees_what_other_programs_do(web, browser, tmp_path):
    mine = photo(tmp_path / "mine.jpg", xmp=xmp(2).encode())
    phone = browser.open(web("review", folder := tmp_path / "shots").url)
    phone.says("Take a photo")
    phone.choose(mine)
    phone.until("document.querySelectorAll('#stars .on').length === 2")
    assert (folder / mine.name).read_bytes() == mine.read_bytes()
    path = sidecar(folder / mine.name, "mine.xmp", xmp(-1))
    phone.says("Rejected: mine.jpg")
    path.unlink()
    phone.until("document.querySelectorAll('#stars .on').length === 2")
    (folder / "cut.jpg").write_bytes(mine.read_bytes()[:5000])
    phone.says("cut.jpg cannot be read: it is damaged or cut off.")
    for name in ("b.CR3", "c.psd", "invoice.pdf", ".hidden.psd"):
        (folder / name).touch()
    phone.says("Not shown because of the format: b.CR3, c.psd")
    assert "invoice" not in phone.run("document.body.innerText")
