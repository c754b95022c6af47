"""Hides differences between operating systems: socket options, child processes, command lines, event loops."""
