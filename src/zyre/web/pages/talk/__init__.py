"""The page of ``zyre web talk``."""
