"""Turns a text into the files that word processors and the shells of Windows save."""

import io
import zipfile


def _docx(text):
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        archive.writestr("word/document.xml", f"<w:t>{text}</w:t>")
    return content.getvalue()


DOCUMENTS = {
    "rtf": lambda text: ("{\\rtf1\\ansi\n{\\fonttbl\\f0 Helvetica;}\n\\f0 " + text + "}\n").encode(),
    "docx": _docx,
    "doc": lambda text: b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + bytes(16) + text.encode(),
    "html": lambda text: f"<!DOCTYPE html>\n<p>\n{text}\n</p>\n".encode(),
    "html in UTF-16": lambda text: f"<html>\n{text}\n</html>\n".encode("utf-16"),
    "flat odt": lambda text: f'<?xml version="1.0"?>\n<text>\n{text}\n</text>\n'.encode("utf-8-sig"),
    "pdf": lambda text: f"%PDF-1.4\n({text})\n%%EOF\n".encode(),
}
#: In each, another program has appended a line to the text.
MIXED = {
    "PowerShell after an editor": lambda text: f"{text}\r\n".encode() + "*.log\r\n".encode("utf-16-le"),
    "with a byte-order mark": lambda text: f"{text}\n".encode() + "*.log\r\n".encode("utf-16"),
    "cmd after PowerShell": lambda text: f"{text}\r\n".encode("utf-16") + b"*.log \r\n",
    "bash after PowerShell": lambda text: f"{text}\r\n".encode("utf-16") + b"*.log\n",
    "an odd length": lambda text: f"{text}\r\n".encode("utf-16") + b"*.log",
}
