"""The commands under "Security and network" in ``zyre --help``."""
