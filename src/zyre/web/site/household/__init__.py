"""Encrypted pages for a household: an authority that each phone installs once; see docs/reference/household.md."""
