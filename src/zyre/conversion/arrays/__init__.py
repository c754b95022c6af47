"""Arrays, and dicts that contain them, as frames. This package is loaded with the first such frame."""
