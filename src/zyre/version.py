"""The version of zyre is defined only here. After changing it, run ``make version`` to copy it into the files that
cannot import this module.
"""

__all__ = ["PROTOCOL", "VERSION"]

#: The number of zyre's protocol. Two nodes use extensions and services only if their numbers are equal; otherwise each
#: is a plain 36/ZRE peer to the other. Raise it with any change that a node with the previous number would misread.
PROTOCOL = 2

VERSION = "2.0.0"
