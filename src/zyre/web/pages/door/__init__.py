"""The page of ``zyre web door``."""
