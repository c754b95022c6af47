"""Decides which files of a shared folder stay on this computer."""
