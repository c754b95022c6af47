from tests.cli.conftest import place, port
from tests.containers.container import volume

__all__ = ["place", "port", "volume"]
