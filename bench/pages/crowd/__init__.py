"""A hall full of phones at one server."""
