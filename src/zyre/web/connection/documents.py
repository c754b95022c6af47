"""Connects editors in pages with ``node.document``. They use the protocol of y-websocket.

An edit in a page changes the document of this node, and reaches the other nodes and pages from there.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

from starlette.websockets import WebSocket, WebSocketDisconnect

from zyre.errors import DecodeError, ObjectClosed, ZyreError
from zyre.services.runtime import runtime_of
from zyre.web.access.gate import NOT_ADMITTED, entry_of
from zyre.web.access.link_validity import NotAdmitted
from zyre.web.connection.gateway import PROTOCOL_ERROR, Gateway
from zyre.web.connection.hello import guest_uuid
from zyre.web.connection.page_edits import PageEdits
from zyre.web.connection.websocket import close_socket, read_frame, write_frame
from zyre.web.connection.yjs_frames import ASK, Editor, Kind, decode_presence, decode_yjs, encode_presence, encode_yjs
from zyre.web.stores.gateway_machine import note_opening

if TYPE_CHECKING:
    import pycrdt

    from zyre.web.access.invitation import Invitation

__all__ = ["Documents"]

#: WebSocket close code "try again later", for a page that reads too slowly, and after the program has closed the
#: document. The page connects again, and then gets the edits that it lacks.
_TRY_AGAIN_LATER: Final = 1013
#: Seconds to wait before closing a refused connection. Up to version 3.0, y-websocket reconnects 0.1 s after such a
#: close, so this delay slows its retries.
_REFUSAL_DELAY: Final = 0.5
#: Value of ``Editor.state`` for an editor that has left.
_GONE: Final = b"null"


class _Page:
    """The connection of one page with an editor, and the frames that wait to be sent to it."""

    def __init__(self, invitation: Invitation, most_waiting: int) -> None:
        self.invitation = invitation
        self.editor: int | None = None
        """The number by which other pages identify this page's editor and its cursor. None until the page has sent the
        number."""
        self.is_too_slow = False
        self._most_waiting = most_waiting
        self._frames: deque[bytes] = deque()
        self._size = 0
        self._wake = asyncio.Event()
        self._answer: bytes | None = None
        """The frame with the document's content, if the page has requested it and it was not sent yet. A document can
        have any size, so this frame does not count towards the limit of the queue."""
        self._is_answered = asyncio.Event()
        self._is_answered.set()

    def put(self, frame: bytes) -> None:
        """Queue a frame for the page. If the queue exceeds its limit even without its largest frame, the page is marked
        as too slow."""
        if self._size > self._most_waiting:
            longest = max(len(waiting) for waiting in self._frames if waiting is not self._answer)
            self.is_too_slow = self._size - longest > self._most_waiting
        if self.is_too_slow:
            self._frames.clear()
            self._is_answered.set()
        self._frames.append(frame)
        self._size += len(frame)
        self._wake.set()

    async def answer(self, frame: bytes) -> None:
        """Send the content of the document. If an earlier answer still waits, wait until it was sent, so that a page
        that asks again and again cannot fill the memory."""
        await self._is_answered.wait()
        self._is_answered.clear()
        self._answer = frame
        self._frames.append(frame)
        self._wake.set()

    async def write(self, websocket: WebSocket) -> None:
        """Send the frames until the page is too slow or has gone."""
        try:
            while not self.is_too_slow:
                while self._frames and not self.is_too_slow:
                    frame = self._frames.popleft()
                    is_answer = frame is self._answer
                    if not is_answer:
                        self._size -= len(frame)
                    await write_frame(websocket, frame)
                    if is_answer:
                        self._answer = None
                        self._is_answered.set()
                self._wake.clear()
                if not self._frames:
                    await self._wake.wait()
            await close_socket(websocket, _TRY_AGAIN_LATER, "too slow")
        except WebSocketDisconnect, RuntimeError, OSError:  # the page has disconnected
            pass


class _Room:
    """A document with the pages that edit it. Only the event loop of the web server uses it."""

    def __init__(self, document: pycrdt.Doc[Any], edits: PageEdits) -> None:
        self.document = document
        self.edits = edits
        self.pages: set[_Page] = set()
        self._editors: dict[int, Editor] = {}
        loop = asyncio.get_running_loop()

        def on_change(event: pycrdt.TransactionEvent) -> None:  # in the thread that changes the document
            frame = encode_yjs(Kind.EDIT, event.update)
            try:
                loop.call_soon_threadsafe(self._send, frame)
            except RuntimeError:  # the loop has ended
                pass

        self._subscription = document.observe(on_change)

    def close(self) -> None:
        """Stop observing the document."""
        self.document.unobserve(self._subscription)
        self.edits.close()

    def _send(self, frame: bytes) -> None:
        for page in self.pages:
            page.put(frame)

    def presence(self) -> bytes:
        """Return a frame with the names and cursors of all editors."""
        return encode_yjs(Kind.PRESENCE, encode_presence(self._editors.values()))

    def announce(self, page: _Page, editors: list[Editor]) -> None:
        """Send the name and cursor of the editor in ``page`` to all pages. ``editors`` can also contain other editors
        that the page knows; they are ignored. The page itself gets the frame, too, because y-websocket reconnects if it
        gets nothing for 30 s."""
        if page.editor is None and editors:
            page.editor = editors[0].number
            self.edits.editors.add(page.editor)
            for other in self.pages - {page}:
                if other.editor == page.editor:  # an earlier connection of this page
                    other.editor = None
        for editor in editors:
            if editor.number == page.editor:
                if editor.state == _GONE:
                    self._editors.pop(editor.number, None)
                else:
                    self._editors[editor.number] = editor
                self._send(encode_yjs(Kind.PRESENCE, encode_presence([editor])))

    def leave(self, page: _Page) -> None:
        """Remove a page that has disconnected, and its cursor from all other pages."""
        self.pages.discard(page)
        editor = None if page.editor is None else self._editors.get(page.editor)
        if editor is not None:
            self.announce(page, [editor._replace(state=_GONE)])


class Documents:
    """Connects the pages of a site with the documents that they edit."""

    def __init__(self, gateway: Gateway) -> None:
        self._gateway = gateway
        self._rooms: dict[str, _Room] = {}

    async def serve(self, websocket: WebSocket) -> None:
        """Serve the connection of one editor until it ends."""
        name = websocket.path_params["name"]
        await websocket.accept()
        try:
            invitation = self._admit(name, websocket)
            await asyncio.to_thread(note_opening, self._gateway.node, name, has_data=True)  # an editor may bring text
            document = await asyncio.to_thread(self._gateway.node.document, name)
        except (NotAdmitted, ZyreError) as error:
            await asyncio.sleep(_REFUSAL_DELAY)
            await close_socket(websocket, NOT_ADMITTED, str(error))
            return
        runtime_of(self._gateway.node).services["documents"].for_guests.add(name)
        page = _Page(invitation, self._gateway.limits.waiting)
        with self._room(name, document, page) as room:
            writer = asyncio.create_task(page.write(websocket))
            try:
                await self._read(websocket, room, page)
            except DecodeError as error:
                await close_socket(websocket, PROTOCOL_ERROR, str(error))
            except ObjectClosed as error:
                await close_socket(websocket, _TRY_AGAIN_LATER, str(error))
            except WebSocketDisconnect:
                pass
            finally:
                writer.cancel()

    def _admit(self, name: str, websocket: WebSocket) -> Invitation:
        entry, guest = entry_of(websocket.scope), websocket.query_params.get("guest", "")
        invitation = entry.with_key(websocket.query_params.get("key", ""), guest and guest_uuid(guest)).invitation
        if not invitation.permits_document(name):
            raise NotAdmitted(f"This link does not include the document {name}.")
        present = sum(page.invitation.key == invitation.key for room in self._rooms.values() for page in room.pages)
        if present >= invitation.guests * max(1, len(invitation.documents)):
            raise NotAdmitted(f"All {invitation.guests} places are taken. Try again when another guest has left.")
        entry.use()
        return invitation

    @contextmanager
    def _room(self, name: str, document: pycrdt.Doc[Any], page: _Page) -> Iterator[_Room]:
        room = self._rooms.get(name)
        if room is None or room.document is not document:  # the program has closed the earlier document
            edits = PageEdits(name, document, self._gateway.stores.edition)
            room = self._rooms[name] = _Room(document, edits)
        room.pages.add(page)
        try:
            yield room
        finally:
            room.leave(page)
            if not room.pages:
                if self._rooms.get(name) is room:
                    del self._rooms[name]
                room.close()

    async def _read(self, websocket: WebSocket, room: _Room, page: _Page) -> None:
        # Methods of the document can block while the program changes the document in a transaction. So they are called
        # in other threads, not in the event loop.
        document: Any = room.document
        page.put(encode_yjs(Kind.STATE, await asyncio.to_thread(document.get_state)))
        page.put(room.presence())
        while True:
            frame = await read_frame(websocket)
            document.require_open()  # otherwise an idle page would not notice that it must connect again
            if isinstance(frame, str):
                raise DecodeError("editors send binary frames")
            if frame == ASK:
                page.put(room.presence())
                continue
            kind, content = decode_yjs(frame)
            try:
                if kind == Kind.STATE:
                    await page.answer(encode_yjs(Kind.ANSWER, await asyncio.to_thread(document.get_update, content)))
                elif kind == Kind.PRESENCE:
                    room.announce(page, decode_presence(content))
                elif not page.invitation.read_only:
                    writers = await asyncio.to_thread(room.edits.apply, content)
                    if kind == Kind.EDIT and page.editor is None:  # this editor has not announced its client id
                        room.edits.editors |= writers
            except ValueError as error:
                raise DecodeError(str(error)) from None
