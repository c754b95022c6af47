"""Log handlers of the program that raise exceptions."""

import logging

import pytest


class _Broken(logging.Handler):
    error: type[BaseException] = SystemExit

    def emit(self, record):
        raise self.error("the log server is down")


@pytest.fixture
def broken():
    handler = _Broken()
    logging.getLogger("zyre").addHandler(handler)
    yield handler
    logging.getLogger("zyre").removeHandler(handler)


def test_a_broken_handler_ends_no_thread(broken, capsys):
    """A warning in the engine's thread stopped all nodes of the process."""
    logging.getLogger("zyre").warning("a line")
    assert "the log server is down" in capsys.readouterr().err


def test_ctrl_c_still_ends_the_program(broken):
    broken.error = KeyboardInterrupt
    with pytest.raises(KeyboardInterrupt):
        logging.getLogger("zyre").warning("a line")
