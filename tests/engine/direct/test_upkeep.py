"""What the direct links do for an open connection: periodic checks, unsent bytes, and waiting senders."""

import threading
from unittest.mock import Mock

import pytest

from tests.engine.helpers import instant_engine
from zyre.config import NodeConfig
from zyre.core.effects import DirectLost, DirectWritten
from zyre.engine.direct import links as module
from zyre.engine.direct.encrypted_connection import EncryptedConnection
from zyre.engine.direct.states import FREE, INTACT, REFUSED, WATCHED


@pytest.fixture
def connection():
    """An open encrypted connection on which all is well."""
    made = Mock(EncryptedConnection, link=1, is_open=True, state=WATCHED, acked=0)
    made.take_announcement.return_value = None
    made.has_unsent = False
    made.fileno, made.is_stalled = lambda: 7, lambda is_reading: False
    made.writer, made.reader = Mock(state=FREE, unsent=[]), Mock(state=INTACT, acked=0)
    return made


@pytest.fixture
def reports():
    return []


@pytest.fixture
def links(virtual, connection, reports):
    virtual(module)
    callbacks = {
        name: Mock(return_value=False) for name in ("other_end", "is_near", "hosts", "on_window_open", "is_paused")
    }
    made = module.DirectLinks(
        NodeConfig(), 0, Mock(direct={}), threading.RLock(), report=reports.append, is_secured=True, **callbacks
    )
    made._engine, made._watcher, made.connections[1] = instant_engine(), Mock(), connection
    made.switch(1, [])
    return made


def test_new_records_of_an_open_connection_are_told_once_a_second(links, connection, reports):
    for connection.take_announcement.return_value, connection.is_open in ((None, True), (3, True), (4, False)):
        links._check_alarm.callback()
    assert (reports, links._check_alarm.deadline) == ([DirectWritten(1, 3)], 101.0)


@pytest.mark.parametrize("is_muted", [False, True])
def test_missing_records_are_an_attack_only_while_the_node_reads(links, connection, reports, is_muted):
    connection.is_stalled = lambda is_reading: is_reading
    links.mute(muted=is_muted)
    links._check_alarm.callback()
    assert reports == ([] if is_muted else [DirectLost(1, is_attacked=True)])


@pytest.mark.parametrize(
    ("is_done", "state", "has_unread", "watched", "is_lost"),
    [
        (True, FREE, False, "unwatch_writable", False),
        (False, FREE, False, "watch_writable", False),
        (False, REFUSED, True, "unwatch_writable", False),
        (False, REFUSED, False, "unwatch_writable", True),
    ],
)
def test_a_socket_is_watched_until_its_bytes_are_written_or_refused(
    links, connection, reports, is_done, state, has_unread, watched, is_lost
):
    connection.writer.flush.return_value, connection.writer.state, connection.reader.has_unread = (
        is_done,
        state,
        has_unread,
    )
    links._on_writable([7])
    assert [name for name, _, _ in links._watcher.mock_calls] == [watched]
    assert reports == [DirectLost(1)] * is_lost


@pytest.mark.parametrize(("is_done", "is_open"), [(True, True), (False, True), (False, False)])
def test_the_engine_writes_what_a_sender_could_not_push_in_a_quarter_second(links, connection, is_done, is_open):
    connection.push.return_value, connection.is_open = is_done, is_open
    links.to_push.append(connection)
    links.push()
    assert (connection.push.call_args.args[1], links._watcher.watch_writable.called) == (
        100.25,
        is_open and not is_done,
    )


def test_a_waiting_sender_is_woken_once_when_its_connection_has_room(links, connection):
    connection.is_awaited = True
    for connection.is_at_byte_limit, wakes in ((True, 0), (False, 1), (False, 1)):
        links.settle(connection)
        assert links._on_window_open.call_count == wakes
    assert not links.has_unsent()


def test_a_link_without_a_connection_or_a_place_for_one_stays_with_zeromq(links):
    links._watcher.reserve.return_value = False
    assert not links._take_descriptor()
    assert links.switch(2, [])
    assert list(links._dealers.direct) == [1]
