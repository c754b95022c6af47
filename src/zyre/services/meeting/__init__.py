"""The moments at which a node waits for others: its first message and first read, an overdue answer, and its end."""
