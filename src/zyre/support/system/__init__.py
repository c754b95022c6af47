"""Hides differences between systems and Pythons: socket options, child processes, event loops, annotations."""
