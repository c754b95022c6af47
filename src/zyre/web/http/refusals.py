"""Builds the response that refuses a request. The body has an English sentence, and a header has a code by which pages
translate it.

The header ``Zyre-Refusal`` is a JSON object with ``code`` and, if they are short, ``values``.
"""

from __future__ import annotations

import json
from typing import Final

from starlette.responses import PlainTextResponse

__all__ = ["HEADER", "SETUP", "refused"]

HEADER: Final = "Zyre-Refusal"
#: The code of a refusal that only the host can mend, such as one by a wrongly configured proxy.
SETUP: Final = "setup"
#: Longest header in bytes. By default, nginx has 4 KiB for all headers of an answer (proxy_buffer_size).
_MAX_HEADER_BYTES: Final = 2000


def refused(status: int, code: str, sentence: str, /, **values: object) -> PlainTextResponse:
    """Return the answer. ``values`` fill the placeholders of a translation."""
    try:
        header = json.dumps({"code": code, "values": values}, default=str, allow_nan=False)
    except TypeError, ValueError:
        header = ""
    if not 0 < len(header) <= _MAX_HEADER_BYTES:
        header = json.dumps({"code": code})  # the page then finds the values in the sentence
    return PlainTextResponse(sentence, status, {HEADER: header} if code else None)
