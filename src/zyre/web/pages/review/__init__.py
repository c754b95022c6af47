"""The page of ``zyre web review``."""
