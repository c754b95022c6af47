"""Measurements of a simulation, as numbers, text charts and plots."""
