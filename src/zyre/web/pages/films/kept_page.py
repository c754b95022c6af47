"""Serves the files of the page a second time, for the browser's HTTP cache; see reopen.js."""

from __future__ import annotations

from pathlib import Path

from starlette.responses import Response
from starlette.types import Scope

from zyre.web.files.site_files import LocalFiles
from zyre.web.http.media_types import media_type
from zyre.web.site.fallback_page import LASTING

__all__ = ["KeptPage"]


class KeptPage(LocalFiles):
    """The page's own files and the shared ones. Browsers use their copies without asking the computer."""

    def __init__(self) -> None:
        own = Path(__file__).parent
        super().__init__(directory=own)
        self.all_directories.append(own.with_name("shared"))

    async def get_response(self, path: str, scope: Scope) -> Response:
        """Return a page, script or style."""
        if not path.endswith((".html", ".js", ".css")):
            return Response(status_code=404)
        response = await super().get_response(path, scope)
        response.headers.update({"Cache-Control": LASTING, "Content-Type": f"{media_type(Path(path))}; charset=utf-8"})
        return response
