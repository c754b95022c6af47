"""QR codes of links."""

from __future__ import annotations

import io

import segno

__all__ = ["qr_svg", "qr_text"]


def qr_text(url: str) -> str:
    """Return the QR code as text for a terminal. Each character shows two of its squares."""
    text = io.StringIO()
    segno.make(url, micro=False).terminal(text, compact=True, border=2)
    return text.getvalue().rstrip("\n")


def qr_svg(url: str) -> str:
    """Return the QR code as an SVG picture. It is always black on white, because many phones cannot read inverted
    codes."""
    code = io.BytesIO()
    segno.make(url, micro=False).save(code, "svg", scale=1, border=3, light="white", xmldecl=False, omitsize=True)
    return code.getvalue().decode().strip()
