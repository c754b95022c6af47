"""The commands under "Shared data and work" in ``zyre --help``."""
