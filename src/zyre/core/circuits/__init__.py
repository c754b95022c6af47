"""Circuits: ways between two nodes that cannot both connect to each other.

docs/reference/protocol/relays.md has the protocol.
"""
