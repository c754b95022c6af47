"""Keeps the start of a node cheap: stand-ins for slow parts of the standard library, and a guard for later imports."""
