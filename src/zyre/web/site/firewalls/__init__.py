"""Tells the host of a Linux computer how to let guests through its firewall."""
