"""Reads the firewalls of a Linux computer, and tells the host how to let guests through. It changes nothing."""
