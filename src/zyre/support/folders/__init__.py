"""Reads the folders of users, for all services."""
