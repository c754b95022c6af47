"""Pairing: the key of this computer, the computers that it trusts, and the encrypted port of a node."""
