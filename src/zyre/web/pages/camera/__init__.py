"""The page of ``zyre web camera``."""
