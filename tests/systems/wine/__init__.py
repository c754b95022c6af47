"""CPython for Windows under Wine: runs the test suite there, and Windows programs for tests on Linux."""
