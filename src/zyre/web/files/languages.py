"""Chooses the language for a browser, and merges the translation catalogues for it; see docs/reference/languages.md.

If the user has picked a language in the page's menu, the cookie ``zyre-language`` stores the choice, which overrides
``Accept-Language``. Changing the language needs a connection to the server, except on a shelf with kept films. A ready
page normally reloads for it. If a reload would lose typed text, an upload, a playing film or an armed alarm, the page
translates itself in place, and a few texts follow only at the next load.
"""

from __future__ import annotations

import json
import logging
import re
from collections.abc import Collection, Sequence
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Final

from starlette.requests import Request
from starlette.responses import Response

from zyre.support.folders.changes import file_state
from zyre.support.folders.walk import files_in
from zyre.web.files.client_folder import CLIENT
from zyre.web.files.language_tags import Tag, best_match, fallback_chain, read_tag, read_wish

__all__ = ["LANGUAGE_SCRIPT", "catalogues_in", "language_answer", "language_script", "shared_text", "texts_for"]

LANGUAGE_SCRIPT: Final = "zyre-language.js"
_SHARED: Final = CLIENT / "texts"
_ENGLISH: Final = Tag("en", language="en", script="", region="", variant="")
_WISH: Final = re.compile(r"\s*([\w@.-]+)\s*(?:;\s*q=([01](?:\.[0-9]*)?))?\s*")
_PLURAL: Final = re.compile(r"_(zero|one|two|few|many|other)$")
#: Prefixes of the keys for sentences that the server sends in English. To translate such a sentence, a page must first
#: recognize it, so it gets the English text as well as the translation.
_RECOGNIZED: Final = ("refusal-", "said-")
#: Prefixes of two large sets of shared keys, which serve only to recognize and translate a sentence. An English page
#: has no use for them, so it does not get them.
_ONLY_RECOGNIZED: Final = ("said-zyre-", "said-errno-")
#: Catalogues in memory: enough for all ready pages in all languages.
_MAX_CACHED_CATALOGUES: Final = 256

_log = logging.getLogger("zyre")


def catalogues_in(folder: Path) -> list[Path]:
    """Return the files in a folder that are named after a language."""
    return [path for path in files_in(folder, ".json") if read_tag(path.stem)]


def language_script(request: Request, folder: Path) -> Response:
    """Return zyre-language.js for a page that has its catalogues in ``folder``. Reads the disk."""
    return language_answer(request, catalogues_in(folder))


def language_answer(request: Request, own: Sequence[Path]) -> Response:
    """Return the shared texts and those of a page, as a script, or as JSON for the query ``json``. Reads the disk."""
    paths = [*_shared_catalogues(), *own]
    languages = sorted({_ENGLISH, *_languages_of(own or paths)})
    language = _choose(request, languages)
    texts, english = _merged(paths, language), _merged(paths, _ENGLISH)
    if language == _ENGLISH:
        texts, english = {}, {key: text for key, text in english.items() if not key.startswith(_ONLY_RECOGNIZED)}
    needed = {key: text for key, text in english.items() if key.startswith(_RECOGNIZED) or _is_missing(key, texts)}
    names = [one.name for one in languages]
    content = {"language": language.name, "languages": names, "texts": texts, "english": needed}
    body, kind = json.dumps(content, ensure_ascii=False).encode(errors="replace"), "application/json"
    if "json" not in request.query_params:
        body, kind = b"globalThis.zyreLanguage = %b;\n" % body, "text/javascript"
    # We do not send "Vary: Cookie". A page that is kept for offline use must still find this script in the browser's
    # cache after any cookie has changed.
    headers = {"Cache-Control": "private, no-cache", "ETag": f'"{sha256(body).hexdigest()[:32]}"'}
    return Response(body, headers=headers, media_type=kind)


def shared_text(request: Request, key: str, own: Sequence[Path] = ()) -> tuple[str, str]:
    """Return the request's language, and the translation of ``key``, for a page that the server generates.

    The text comes from the catalogues ``own`` if they are given, and otherwise from the shared ones. Reads the disk.
    """
    paths = own or _shared_catalogues()
    language = _choose(request, _languages_of(paths))
    text = _merged(paths, language).get(key)
    return (language.name, text) if text else (_ENGLISH.name, _merged(paths, _ENGLISH)[key])


def texts_for(request: Request, own: Sequence[Path]) -> tuple[str, dict[str, str], dict[str, str]]:
    """Return the request's language, its texts, and the English texts. They come from the shared catalogues and from
    ``own``. Reads the disk."""
    paths = [*_shared_catalogues(), *own]
    language = _choose(request, {_ENGLISH, *_languages_of(own or paths)})
    return language.name, _merged(paths, language), _merged(paths, _ENGLISH)


def _is_missing(key: str, texts: Collection[str]) -> bool:
    return _PLURAL.sub("_other", key) not in texts


@lru_cache(1)
def _shared_catalogues() -> list[Path]:
    return sorted(files_in(_SHARED, ".json", is_deep=True))


def _languages_of(paths: Sequence[Path]) -> set[Tag]:
    return {tag for name in {path.stem for path in paths} if (tag := read_tag(name))}


def _choose(request: Request, languages: Collection[Tag]) -> Tag:
    """Return the language that the user has picked, or else the first one in ``Accept-Language`` that has a
    catalogue."""
    wishes = filter(None, map(_WISH.fullmatch, request.headers.get("accept-language", "").split(",")))
    weights = {wish[1]: float(wish[2] or 1) for wish in wishes}
    accepted = sorted((tag for tag in weights if weights[tag]), key=lambda tag: -weights[tag])
    for tag in (request.query_params.get("language", ""), request.cookies.get("zyre-language", ""), *accepted):
        if (wish := read_wish(tag)) and (language := best_match(wish, languages)):
            return language
    return _ENGLISH


def _merged(paths: Sequence[Path], language: Tag) -> dict[str, str]:
    """Return the texts in a language. Its other forms fill the gaps, as ``pt`` does for ``pt-PT``."""
    tags = [(read_tag(path.stem), path) for path in paths]
    chosen = (path for form in fallback_chain(language, _languages_of(paths)) for tag, path in tags if tag == form)
    return {key: text for path in chosen for key, text in _read(path, file_state(path)).items()}


@lru_cache(_MAX_CACHED_CATALOGUES)
def _read(path: Path, state: tuple[int, ...]) -> dict[str, str]:
    """Return the texts of a catalogue, without the empty (untranslated) ones. ``state`` is only part of the cache key,
    so that an edited file is read again."""
    try:
        content = json.loads(path.read_bytes())
    except (OSError, ValueError) as error:
        _log.warning("the texts in %s are left out: %s", path, error)
        return {}
    if not isinstance(content, dict):
        _log.warning("the texts in %s are left out: it must contain a JSON object", path)
        return {}
    return {key: text for key, text in content.items() if text and isinstance(text, str)}
