"""Shared data in a group of a thousand nodes, simulated or real."""
