"""The page of ``zyre web notes``."""
