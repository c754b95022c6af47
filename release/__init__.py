"""Builds and checks all files that users get: ``make release``. It publishes nothing."""
