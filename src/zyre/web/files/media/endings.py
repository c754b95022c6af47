"""The endings by which pages recognize pictures and films."""

from typing import Final

__all__ = ["FILMS", "PICTURES"]

PICTURES: Final = (".jpg", ".jpeg", ".png", ".gif", ".webp", ".avif", ".heic", ".heif", ".tif", ".tiff", ".bmp")
FILMS: Final = (
    *(".mp4", ".m4v", ".mov", ".webm", ".mkv", ".avi", ".wmv", ".flv"),
    *(".mpg", ".mpeg", ".ts", ".mts", ".m2ts", ".ogv", ".3gp"),
)
