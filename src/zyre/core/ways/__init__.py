"""Pairs of nodes with several ways between them, such as a cable and Wi-Fi."""
