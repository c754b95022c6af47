"""Circuits: ways between two nodes that cannot both connect to each other. docs/topics/relays.md has the protocol."""
