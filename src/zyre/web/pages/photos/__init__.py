"""The page of ``zyre web photos``."""
