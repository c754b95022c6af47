import logging

import pytest


@pytest.fixture(autouse=True)
def root_logger():
    """Restore the handlers and the level of the root logger."""
    handlers, level = logging.root.handlers[:], logging.root.level
    yield
    logging.root.handlers[:] = handlers
    logging.root.setLevel(level)
