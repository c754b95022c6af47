"""Microcontrollers as members of a cluster."""
