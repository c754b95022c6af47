"""Values for the argument ``extensions=``."""

from zyre.config import BASE_EXTENSIONS, OPTIONAL_EXTENSIONS


def without(*options):
    """All extensions except these options."""
    assert OPTIONAL_EXTENSIONS.issuperset(options), "only options can be left out"
    return BASE_EXTENSIONS | OPTIONAL_EXTENSIONS.difference(options)
