"""The two moments at which a copy of shared data depends on other members: its first read, and its end."""
