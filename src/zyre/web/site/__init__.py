"""A whole site: its routes, its start, the codes that lead phones to it, and the programs of its pages."""
