"""The page of ``zyre web home``."""
