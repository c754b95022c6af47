"""Benchmarks of the job queue."""
