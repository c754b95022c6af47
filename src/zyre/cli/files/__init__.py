"""The commands under "Files" in ``zyre --help``."""
