"""Adapts the requests for files to the link that carries them."""
