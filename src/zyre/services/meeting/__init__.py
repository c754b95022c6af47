"""The moments at which a service waits for other members: its first read, an overdue answer, and its end."""
