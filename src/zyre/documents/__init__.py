"""Documents that several nodes edit at the same time: see ``node.document``."""

from zyre.errors import InvalidConfig
from zyre.support.installation import how_to_install

try:
    import pycrdt  # noqa: F401
except ImportError:
    raise InvalidConfig(f"node.document() needs pycrdt; {how_to_install('documents')}") from None
