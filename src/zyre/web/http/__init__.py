"""Serving HTTP: the server and its connections, TLS, and the headers of requests and answers."""
