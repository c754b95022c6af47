"""Warns a program that changes a list or dict of shared data in place, because the change stays in its own copy."""
