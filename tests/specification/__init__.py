"""Checks the wire formats of the manual against the code."""
