"""Pieces of the main thread's waits, in which late signals are handled."""

import threading

from zyre.support.signals import first_piece, next_piece


def test_only_the_main_thread_waits_in_pieces():
    """Regression test: a signal that arrived just before a wait on a busy machine was handled only after it."""
    assert first_piece() < 0.1
    pieces = []
    thread = threading.Thread(target=lambda: pieces.append(first_piece()))
    thread.start()
    thread.join()
    assert pieces == [threading.TIMEOUT_MAX]
    assert next_piece(threading.TIMEOUT_MAX) == threading.TIMEOUT_MAX


def test_the_pieces_grow_so_that_an_idle_program_seldom_wakes_up():
    piece, pieces = first_piece(), 0
    while piece < (piece := next_piece(piece)):
        pieces += 1
    assert 1.0 < piece < 5.0
    assert pieces < 10
