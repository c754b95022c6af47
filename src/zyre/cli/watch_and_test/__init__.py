"""The commands under "Watch and test" in ``zyre --help``."""
