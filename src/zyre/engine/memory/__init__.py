"""Shared memory for large frames between processes of one user; see docs/reference/protocol/shared-memory.md.

Only the bytes of frames are shared. Their sizes, places and order travel on the direct connection, so no lock or
counter can be left in a bad state by a process that dies."""
