"""The page of ``zyre web vote``."""
