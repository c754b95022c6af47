"""Scenarios: from a file or from a seed, their runs, and the reduction of one that fails."""
