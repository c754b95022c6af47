"""Data that pages follow and write: shared states, event logs, and the lists of people and of files."""
