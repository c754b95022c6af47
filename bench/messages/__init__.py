"""Benchmarks of messages beyond those of ``python -m bench``: faults, large contents, threads and plain sockets."""
