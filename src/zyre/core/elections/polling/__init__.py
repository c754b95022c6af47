"""Leaders and locks in large groups."""
