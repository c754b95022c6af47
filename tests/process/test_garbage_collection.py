"""The garbage collector is off only where a block asks for it, and afterwards it is as it was before."""

import gc
from contextlib import suppress

from zyre.process.garbage_collection import without_collections


def test_the_collector_is_off_during_the_block():
    with without_collections(is_needed=False):
        assert gc.isenabled()
    with suppress(KeyError), without_collections():
        assert not gc.isenabled()
        raise KeyError
    assert gc.isenabled()


def test_a_program_without_the_collector_stays_without_it():
    gc.disable()
    try:
        with without_collections():
            pass
        assert not gc.isenabled()
    finally:
        gc.enable()
