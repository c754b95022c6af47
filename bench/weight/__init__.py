"""The cost of starting a node."""
