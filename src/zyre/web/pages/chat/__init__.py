"""The page of ``zyre web chat``."""
