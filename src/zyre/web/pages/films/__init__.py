"""The page of ``zyre web films``."""
