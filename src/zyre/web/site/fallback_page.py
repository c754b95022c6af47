"""An offline fallback page, which lets a browser open the site's link and reach its kept films while no server runs.

Service workers are not allowed over plain HTTP, so we use the HTTP cache. zyre-cache.js requests the site's page with a
special header or cookie. We respond with this page, which the browser caches in place of the real one. The fallback
page replaces itself as soon as any server answers; see zyre-fallback.js.
"""

from __future__ import annotations

from typing import Final

from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.types import Scope

from zyre.support.markup import html
from zyre.web.files.client_folder import CLIENT
from zyre.web.files.languages import shared_text

__all__ = ["LASTING", "fallback_page"]

#: Lets a browser use its copy for a year. A proxy must not give it to other browsers.
LASTING: Final = "private, max-age=31536000"
_SCRIPT: Final = CLIENT / "zyre-fallback.js"
_START: Final = """<!doctype html><html lang="{language}"><title>{text}</title>
<meta name="viewport" content="width=device-width"><meta name="color-scheme" content="light dark">
<p dir="auto">{text}</p><script type="module">"""
#: The page is padded to this size. WebKit's cache keeps a body that exceeds a memory page (4 or 16 KiB) in a file of
#: its own. If a smaller body replaces it, that file stays, and WebKit discards the new entry when it is first read.
_MIN_BYTES: Final = 17 << 10


def fallback_page(path: str, scope: Scope) -> Response | None:
    """Return the page if a request asks for it. Its script is inline, because the cache could lose a second file."""
    request = Request(scope)
    if path not in (".", "index.html") or "zyre-fallback" not in {*request.headers, *request.cookies}:
        return None
    language, text = shared_text(request, "zyre-looking")
    start = html(_START, language=language, text=text).encode()
    page = b"".join((start, _SCRIPT.read_bytes(), b"</script>"))
    return HTMLResponse(page.ljust(_MIN_BYTES), headers={"Cache-Control": LASTING})
