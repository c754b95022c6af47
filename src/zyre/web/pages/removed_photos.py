"""The calls with which the photo wall and the review list and restore their trash; see zyre-removed-photos.js."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import PurePosixPath

from starlette.responses import Response

from zyre.files.trash.batches import TrashedFile
from zyre.web.files.media.previews import Previews
from zyre.web.files.media.reading import Unreadable
from zyre.web.files.shared_listing import Sharing
from zyre.web.files.twins import twins_among
from zyre.web.site.page import Caller, Refusal
from zyre.web.site.page_trash import PageTrash, Removal

__all__ = ["RemovedPhotos"]


class RemovedPhotos:
    """The photos in a trash that ``sharing`` would show. The host gets all of them. A guest gets only the removals with
    the owner ``owner_of(guest)``, because the trash also has pictures that the host has taken away from guests."""

    def __init__(
        self, trash: PageTrash, sharing: Sharing, previews: Previews, owner_of: Callable[[Caller], str]
    ) -> None:
        self._trash, self._sharing, self._previews, self._owner_of = trash, sharing, previews, owner_of
        self._listed: dict[str, Removal] = {}
        """The result of the last listing, so that the trash is not read again for each small picture."""

    def _photo_in(self, removal: Removal, guest: Caller) -> TrashedFile | None:
        if not guest.is_host and removal.owner != self._owner_of(guest):
            return None
        twins = twins_among(file.path for file in removal.files)
        return next((file for file in removal.files if self._sharing.shows(file.path) and file.path not in twins), None)

    def removed(self, guest: Caller) -> list[dict[str, object]]:
        """Return the photos that a guest may restore, the latest first."""
        self._listed = listed = {removal.ticket: removal for removal in self._trash.removals()}
        return [
            {"ticket": ticket, "name": photo.path, "time": photo.time, "isVersion": photo.kind == "replaced"}
            for ticket, removal in listed.items()
            if (photo := self._photo_in(removal, guest))
        ]

    def removed_preview(self, guest: Caller, ticket: str) -> Response:
        """Return a small picture of a listed photo, or nothing if none can be made."""
        _, photo = self._require(self._listed.get(ticket), guest)
        try:
            picture = self._previews.get(photo.content, ending=PurePosixPath(photo.path).suffix)
        except Unreadable:
            picture = b""
        return Response(picture, media_type="image/jpeg", headers={"Cache-Control": "private, max-age=86400"})

    def restore(self, guest: Caller, ticket: str) -> tuple[str, str]:
        """Bring a photo back with the files that belong to it, and return its former and its new name. One thread at
        a time may call this. Raises OSError, Refusal."""
        removal, photo = self._require(self._trash.find(ticket), guest)
        return photo.path, self._trash.restore(removal)[photo.path]

    def _require(self, removal: Removal | None, guest: Caller) -> tuple[Removal, TrashedFile]:
        if removal is None or (photo := self._photo_in(removal, guest)) is None:
            raise Refusal("This file is not there any more.", code="file-gone")
        return removal, photo
