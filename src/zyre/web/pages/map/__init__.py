"""The page of ``zyre web map``."""
