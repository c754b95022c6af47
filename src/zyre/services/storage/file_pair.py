"""Keeps a state or document in the node's store and in a file that the program names later."""

from __future__ import annotations

from zyre.services.storage.content_file import ContentFile

__all__ = ["FilePair"]


class FilePair:
    """Two files with the same content. A later run may open either one, so both get all changes."""

    def __init__(self, automatic: ContentFile, named: ContentFile) -> None:
        self._files = automatic, named
        self.path = named.path

    @property
    def failure(self) -> str:
        return next((file.failure for file in self._files if file.failure), "")

    def require_written(self) -> None:
        for file in self._files:
            file.require_written()

    def write(self, change: bytes) -> None:
        for file in self._files:
            file.write(change)

    def rewrite(self) -> None:
        for file in self._files:
            file.rewrite()

    def close(self) -> None:
        for file in self._files:
            file.close()

    def wait(self, timeout: float | None = None) -> None:
        for file in self._files:
            file.wait(timeout)
