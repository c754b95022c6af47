"""Keeps the files that peers delete or replace. ``TrashBin`` takes them, and ``Trash`` brings them back."""
