"""Files with a place, for the remover in Python and the one in JavaScript. Each function returns a file's content."""

import base64
import gzip
import io
import struct
import subprocess
import zlib

from PIL import Image, PngImagePlugin, TiffImagePlugin

from tests.pages.content import PLACE, exif, ffmpeg, landscape
from zyre.web.files.media.place_removal.any_file import SIDECARS

NORTH, EAST = "47.376912", "8.541734"
ISO = f"+{NORTH}+00{EAST}/"
CITY = f"<p:City>{PLACE.decode()}</p:City>"
SUBTITLES = f"1\n00:00:00,000 --> 00:00:00,900\n[iso: 100] [latitude: {NORTH}] [longitude: {EAST}]\n"
#: As people and links write them.
COORDINATES = (
    *("47,3769° N 8,5417° O", "Breite: 47,3769\nLänge: 8,5417", "?ll=47.3769%2C8.5417", "?y=47.3769&x=-8.5417"),
    *("N 47° 22.614 E 008° 32.502", "47°22\u201937\u201dN 8°32\u201930\u201dE", "47%C2%B022'36.8N"),
)


def tells_place(data):
    letters = data.replace(b"\0", b"")
    packed = (zlib.compress(xmp()), base64.b64encode(picture(exif=exif()))[:400])
    return any(word in letters for word in (PLACE[:7], PLACE[7:], b"376912", b"541734")) or any(
        part in data for part in packed
    )


def played(path):
    """The checksum of the frames of a film, and the warnings of the player."""
    return subprocess.check_output(["ffmpeg", "-v", "warning", "-i", path, "-f", "md5", "-"], stderr=subprocess.STDOUT)


def picture(kind="JPEG", **options):
    landscape(1, (48, 32)).save(data := io.BytesIO(), kind, **options)
    return data.getvalue()


def xmp(content=CITY, attributes="", encoding="utf-8", prefix="rdf"):
    spaces = (
        f'xmlns:{prefix}="http://www.w3.org/1999/02/22-rdf-syntax-ns#" xmlns:p="http://ns.adobe.com/photoshop/1.0/"'
    )
    about = f'<{prefix}:Description p:Credit="Mia" {attributes}>{content}</{prefix}:Description>'
    return f'<x:xmpmeta xmlns:x="adobe:ns:meta/"><{prefix}:RDF {spaces}>{about}</{prefix}:RDF></x:xmpmeta>'.encode(
        encoding
    )


def with_segments(marker, *bodies, data=None):
    segments = b"".join(bytes([0xFF, marker]) + (len(body) + 2).to_bytes(2) + body for body in bodies)
    return b"\xff\xd8" + segments + (data or picture())[2:]


def iptc(number=90, text=PLACE):
    return b"\x1c\x02\x74\0\x03Mia" + bytes([0x1C, 2, number]) + len(text).to_bytes(2) + text


def resource(records, name=b"\0\0"):
    return b"8BIM\4\4" + name + len(records).to_bytes(4) + records + bytes(len(records) % 2)


def tiff(tag, value, **options):
    tags = TiffImagePlugin.ImageFileDirectory_v2()
    tags[tag], tags.tagtype[tag] = value, 7
    return picture("TIFF", tiffinfo=tags, **options)


def png(method, *arguments, **options):
    getattr(notes := PngImagePlugin.PngInfo(), method)(*arguments, **options)
    return picture("PNG", pnginfo=notes)


def with_tag(tag, value):
    notes = Image.Exif()
    notes.get_ifd(0x8769)[tag] = value
    return picture(exif=notes)


def extended_xmp():
    text = xmp()
    head, cut = b"http://ns.adobe.com/xmp/extension/\0" + b"A" * 32 + len(text).to_bytes(4), text.index(b"ity>")
    return with_segments(0xE1, head + cut.to_bytes(4) + text[cut:], head + bytes(4) + text[:cut])


def box(name, *content):
    return struct.pack(">I4s", 8 + len(data := b"".join(content)), name) + data


def movie(*notes, samples=b"", behind=b""):
    """The samples are at position 20."""
    return box(b"ftyp", b"isom") + box(b"mdat", samples, b"pixels") + box(b"moov", box(b"mvhd"), *notes) + behind


def track(kind, codec, size):
    tables = (
        box(b"stsd", bytes(8), codec),
        box(b"stsc", struct.pack(">5I", 0, 1, 1, 2, 1)),
        box(b"stsz", struct.pack(">5I", 0, 0, 2, 3, size - 3)),
        box(b"co64", struct.pack(">IIQ", 0, 1, 20)),
    )
    return box(b"trak", box(b"mdia", box(b"hdlr", bytes(8), kind), box(b"minf", box(b"stbl", *tables))))


def with_route(codec=b"gpmd", fields=b"", **options):
    return movie(track(b"meta", box(codec, fields), len(PLACE)), samples=PLACE, **options)


def pictures():
    """The computer cleans all of these. Browsers refuse TIFF, and clean the others."""
    place, photoshop = PLACE.decode(), b"Photoshop 3.0\0"
    city = f'p:City = "\u0422\u043c {place} \u6771"'  # their low bytes are a quote and a bracket
    nikon = b"Nikon\0\2\x10\0\0MM\0*" + struct.pack(">IHHHIII", 8, 1, 0x39, 7, len(PLACE), 26, 0) + PLACE
    codings = ("utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be")
    return {
        **{f"exif.{kind}": picture(kind, exif=exif().tobytes()) for kind in ("jpeg", "png", "webp", "avif", "tiff")},
        **{f"xmp.{kind}": picture(kind, xmp=xmp()) for kind in ("webp", "avif")},
        **{f"{coding}.jpg": picture(xmp=xmp(attributes=city, encoding=coding)) for coding in codings},
        **{f"iptc {number}.jpg": with_segments(0xED, photoshop + resource(iptc(number))) for number in (27, 92)},
        "prefix.jpg": picture(xmp=xmp(prefix="r")),
        "cut xmp.jpg": picture(xmp=xmp().partition(b"</p:City")[0]),
        "empty element.jpg": picture(xmp=xmp(f'<p:LocationShown p:Name="{place}"/>')),
        "thumbnail in xmp.jpg": picture(
            xmp=xmp(f"<p:image>{base64.b64encode(picture(exif=exif())).decode()}</p:image>")
        ),
        "extended xmp.jpg": extended_xmp(),
        "long iptc.jpg": with_segments(0xED, photoshop + resource(iptc(92, PLACE * 20), b"\4IPTC\0")),
        "divided iptc.jpg": with_segments(0xED, photoshop + resource(iptc())[:22], photoshop + resource(iptc())[22:]),
        "thumbnail.jpg": with_segments(0xE0, b"JFXX\0\x10" + picture(exif=exif())),
        "credentials.jpg": with_segments(0xEB, b"JP\0\1exif:GPSLatitude", b"JP\0\2" + NORTH.encode()),
        "comment.jpg": picture(comment=f"{NORTH}, {EAST}"),
        "user comment.jpg": with_tag(0x9286, b"UNICODE\0" + f"Lat={NORTH} Lon={EAST}".encode("utf-16-be")),
        "maker.jpg": with_tag(0x927C, nikon),
        "second picture.jpg": picture() + picture(exif=exif()),
        "motion.jpg": picture() + with_route(),
        "no ending": picture(exif=exif()),
        "iptc.tif": tiff(33723, iptc()),
        "resource.tif": tiff(34377, resource(iptc())),
        "big.tif": tiff(33723, iptc(), big_tiff=True),
        "pages.tif": tiff(33723, iptc(), save_all=True, append_images=[landscape(2, (8, 8))]),
        "map.tif": tiff(34737, PLACE),
        "text.png": png("add_text", "exif:GPSLatitude", NORTH),
        "packed.png": png("add_itxt", "XML:com.adobe.xmp", xmp().decode(), zip=True),
        "private.png": png("add", b"prVt", ISO.encode()),
        "comment.gif": picture("GIF", comment=ISO),
    }


def movies():
    """The computer and browsers clean all of these."""
    keys = box(b"keys", bytes(8), box(b"mdta", b"com.apple.quicktime.location.name"))
    record = box(b"free", b"GPS ", PLACE)
    return {
        "route.mp4": with_route(),
        "apple route.mov": with_route(b"mebx", b"mdtacom.apple.quicktime.location.ISO6709"),
        "name.mov": movie(box(b"meta", keys, box(b"ilst", box(b"\0\0\0\1", box(b"data", PLACE))))),
        "former notes.mp4": movie(behind=box(b"free", box(b"\xa9xyz", ISO.encode()))),
        "xmp.mp4": movie(behind=box(b"uuid", bytes(16), xmp())),
        "cover.mp4": movie(box(b"udta", box(b"covr", picture(exif=exif())))),
        "car.mp4": movie(box(b"gps ", bytes(8), struct.pack(">II", 20, len(record))), samples=record),
    }


def harmless():
    """The computer and browsers leave all of these unchanged."""
    return {
        "words.txt": b"The free world",
        "numbers.txt": b"Mia, 14.07.2024 to 16.07.2024, f/2.8, 1,2000,3,4000,5",
        "empty.svg": b"<svg xmlns='http://www.w3.org/2000/svg'/>",
        "empty.pdf": b"%PDF-1.7",
        "live.mov": with_route(b"mebx", b"mdtacom.apple.quicktime.still-image-time"),
    }


def withheld():
    """The computer and browsers refuse all of these."""
    return {
        **{f"any{ending}": b"notes" for ending in SIDECARS},
        **{f"coordinates {number}.txt": text.encode() for number, text in enumerate(COORDINATES)},
        "a.jpg.XMP": xmp(),
        "a.jpg.json": f'{{"geoData": {{"latitude": {NORTH}}}}}'.encode(),
        "a.srt": SUBTITLES.encode(),
        "walk.gpx": f'<gpx><wpt lat="{NORTH}" lon="{EAST}"/></gpx>'.encode(),
        "walk.csv": f"12:00;{NORTH};{EAST}".encode("utf-16"),
        "walk.log": b"$GPRMC,120000,A,4722.376912,N",
        "decimal commas.csv": f"a.jpg;{NORTH};{EAST}".replace(".", ",").encode(),
        "sidecar.txt": xmp(encoding="utf-16"),
        "packed.gz": gzip.compress(picture(exif=exif()), 0),
        "scan.pdf": b"%PDF-1.7\nstream\n" + picture(exif=exif()),
        "drawing.svg": b'<svg><image href="data:image/jpeg;base64,' + base64.b64encode(picture(exif=exif())),
        "frames.mov": movie(samples=picture(exif=exif())),
        "half.mp4": with_route()[:60],
        "fragments.mp4": with_route(behind=box(b"moof")),
    }


def real_films(folder):
    """Write films with ffmpeg, in which tags and subtitles have the place."""
    (folder / "route.srt").write_text(SUBTITLES)
    outputs, codecs = [], {"real.mp4": "mov_text", "real.mov": "mov_text", "real.mkv": "srt", "real.webm": "webvtt"}
    for name, codec in codecs.items():
        outputs += ["-c:s", codec, "-metadata", f"location={ISO}", "-metadata", "title=Mia", folder / name]
    ffmpeg("-f", "lavfi", "-i", "testsrc=s=32x32:r=4:d=1", "-i", folder / "route.srt", *outputs)
    return [folder / name for name in codecs]
