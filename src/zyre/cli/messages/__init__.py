"""The commands under "Messages" in ``zyre --help``."""
