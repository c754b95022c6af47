"""Decides which computers may use a shared folder in an open cluster."""
