"""The commands under "Start here" in ``zyre --help``."""
