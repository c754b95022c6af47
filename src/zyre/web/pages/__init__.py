"""The ready pages: each folder has a page, and its program. ``shared`` has the files that lie beside every page."""
