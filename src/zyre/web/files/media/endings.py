"""The endings by which pages recognize pictures and films."""

from typing import Final

__all__ = ["FILMS", "PICTURES", "RARE_PICTURES", "RAWS"]

PICTURES: Final = (".jpg", ".jpeg", ".png", ".gif", ".webp", ".avif", ".heic", ".heif", ".tif", ".tiff", ".bmp")
#: JPEG and HEIF files with rare endings. Only the photo wall shows them.
RARE_PICTURES: Final = (".jfif", ".jpe", ".mpo", ".hif")
RAWS: Final = (
    *(".dng", ".cr2", ".cr3", ".crw", ".nef", ".nrw", ".arw", ".sr2", ".srf", ".orf", ".ori", ".raf", ".rw2", ".rwl"),
    *(".pef", ".srw", ".x3f", ".3fr", ".iiq", ".gpr", ".mrw", ".raw"),
)
FILMS: Final = (
    *(".mp4", ".m4v", ".mov", ".webm", ".mkv", ".avi", ".wmv", ".flv"),
    *(".mpg", ".mpeg", ".ts", ".mts", ".m2ts", ".ogv", ".3gp"),
)
