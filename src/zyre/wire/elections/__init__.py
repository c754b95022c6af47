"""Messages about leaders and locks."""
