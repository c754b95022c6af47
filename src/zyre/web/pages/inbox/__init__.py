"""The page of ``zyre web inbox``."""
