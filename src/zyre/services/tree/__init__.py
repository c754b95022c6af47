"""Shared data in large groups: each user exchanges it with a few partners, which together form a tree."""
