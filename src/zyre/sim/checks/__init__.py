"""Checkers, which watch a simulation and fail when a node breaks one of the protocol's rules."""
