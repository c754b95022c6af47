"""Removes the place where a photo or film was taken, such as its GPS position."""
