"""A page's connection with the cluster: its WebSocket, its session, and the guest that represents it."""
