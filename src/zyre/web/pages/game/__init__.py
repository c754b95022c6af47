"""The page of ``zyre web game``."""
