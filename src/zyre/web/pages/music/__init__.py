"""The page of ``zyre web music``."""
