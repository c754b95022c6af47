"""How threads and tasks wait, and get their events and receipts. The node and its services share this code."""
