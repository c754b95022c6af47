"""``zyre web``."""
