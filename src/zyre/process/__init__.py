"""Everything that zyre does to the whole process: signal handlers, fork and exit hooks, limits and the allocator.

The process belongs to the program that uses zyre, so no other package may make such a change. ``tests/house`` checks
that, and docs/reference/process.md lists the changes for users.

A change follows three rules. It asks ``switch`` first. It leaves the handlers and settings of others working. If it can
be undone, it tells ``users`` how, and is undone when the last node has stopped.
"""
