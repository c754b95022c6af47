"""Tests of a node: exchange of HELLO, restarts of a peer, and answers to PING."""

from __future__ import annotations

from zyre.conformance import encoder
from zyre.conformance.manual_peer import Actor, Deviation, Heard, new_uuid
from zyre.conformance.probe import Noted
from zyre.conformance.target import Stage
from zyre.endpoint import Endpoint
from zyre.errors import InvalidEndpoint


def hello_is_answered(stage: Stage) -> None:
    """Check that the node answers HELLO with HELLO."""
    stage.stranger().greet()


def _read(greeting: Heard) -> tuple[str, list[str], int, str, dict[str, str]]:
    try:
        return encoder.read_hello(greeting.frames[0][6:])
    except ValueError as error:
        raise Deviation(f"its HELLO cannot be read: {error}") from None


def hello_can_be_read(stage: Stage) -> None:
    """Check all fields of the node's HELLO."""
    _, groups, _, name, headers = _read(stage.greeting)
    if len(stage.greeting.frames) != 1:
        raise Deviation(f"its HELLO has {len(stage.greeting.frames)} frames")
    if not name:
        raise Deviation("its HELLO has an empty name")
    if len(set(groups)) != len(groups) or not all(groups):
        raise Deviation(f"its HELLO lists the groups {groups}")
    if any("\0" in text for text in (name, *groups, *headers, *headers.values())):
        raise Deviation("its HELLO contains a NUL")


def hello_leads_back(stage: Stage) -> None:
    """Check that the node answers at the endpoint in its HELLO."""
    named = _read(stage.greeting)[0]
    try:
        if not Endpoint.parse(named).is_reachable:
            raise Deviation(f"its HELLO names {named!r}, to which no connection is possible")
    except InvalidEndpoint:
        raise Deviation(f"its HELLO names {named!r}, which is not an endpoint") from None
    actor = stage.stranger()
    actor.connect(endpoint=named)
    answer = actor.greet()
    if answer.identity != stage.greeting.identity:
        raise Deviation(f"another node answers at {named}, the endpoint in its HELLO")


def hello_comes_once(stage: Stage) -> None:
    """Check that the node sends HELLO only once."""
    actor = stage.peer()
    actor.ping()
    actor.hear_nothing()


def groups_are_told(stage: Stage) -> None:
    """Wait for the node to send a JOIN or LEAVE. Check that the change is consistent with the groups that the node
    lists in a HELLO before the change, and in another HELLO after it.
    """
    actor = stage.stranger()
    _, before, count, _, _ = _read(actor.greet())
    change = actor.hear(None, encoder.JOIN, encoder.LEAVE)
    if change is None:
        raise Noted("unknown: it changed no group during the probe")
    try:
        group, status = encoder.read_change(change.frames[0][6:])
    except ValueError as error:
        raise Deviation(f"its {change.name} cannot be read: {error}") from None
    if status != (count + 1) % 256:
        raise Deviation(f"its {change.name} has the status {status}, and its HELLO before had {count}")
    _, after, count, _, _ = _read(stage.stranger().greet())
    joins = change.command == encoder.JOIN
    if (group in before) == joins or (count == status and (group in after) != joins):
        raise Deviation(f"its {change.name} names {group!r}, and its HELLO lists {before} before and {after} after it")


def pings_are_answered(stage: Stage) -> None:
    """Send 20 PINGs, and expect one answer to each, with consecutive sequence numbers."""
    actor = stage.peer()
    for _ in range(20):
        actor.say(encoder.PING)
    for _ in range(20):
        actor.hear_next(encoder.PING_OK)


def many_peers(stage: Stage) -> None:
    """Connect twenty peers at the same time."""
    actors = [stage.stranger() for _ in range(20)]
    for actor in actors:
        actor.say(encoder.HELLO, actor.hello())
    for actor in actors:
        actor.hear_next(encoder.HELLO)
    for actor in actors:
        actor.ping()


# -- tests of the order of messages ------------------------------------------------------------------------------------


def _before_hello(stage: Stage, *commands: tuple[int, bytes]) -> None:
    actor = stage.stranger()
    for command, fields in commands:
        actor.say(command, fields, (b"early",) if command in (encoder.WHISPER, encoder.SHOUT) else ())
    actor.sequence = 0
    actor.greet()
    actor.ping()


def ping_before_hello(stage: Stage) -> None:
    """Send PING before HELLO. The node's first answer must still be its HELLO."""
    _before_hello(stage, (encoder.PING, b""))


def talk_before_hello(stage: Stage) -> None:
    """Send WHISPER, SHOUT, JOIN and LEAVE before HELLO. The node must ignore them."""
    group = encoder.string("G")
    _before_hello(
        stage,
        (encoder.WHISPER, b""),
        (encoder.SHOUT, group),
        (encoder.JOIN, group + b"\1"),
        (encoder.LEAVE, group + b"\2"),
    )


def hello_again(stage: Stage) -> None:
    """Send a second HELLO on the same connection, like a peer that has removed the node from its list of peers."""
    actor = stage.peer()
    actor.ping()
    actor.sequence = 0
    actor.greet()
    actor.ping()


def hello_with_a_late_number(stage: Stage) -> None:
    """Send a HELLO with the sequence number 7 instead of 1."""
    actor = stage.stranger()
    actor.sequence = 6
    actor.say(encoder.HELLO, actor.hello())
    actor.hear()  # some nodes answer the HELLO and then drop the peer
    raise Noted("accepts it, and continues from that number" if actor.is_kept() else "drops the peer")


def restart_with_the_same_uuid(stage: Stage) -> None:
    """Behave like a peer that was restarted without a GOODBYE: same UUID, other port."""
    actor = stage.peer()
    actor.ping()
    actor.move()
    actor.connect()
    actor.greet()
    actor.ping()


def restart_with_a_new_uuid(stage: Stage) -> None:
    """Behave like a new peer at the port of an earlier one: other UUID, same port."""
    actor = stage.peer()
    actor.ping()
    actor.uuid = new_uuid()
    actor.connect()
    actor.greet()
    actor.ping()


def reconnection(stage: Stage) -> None:
    """Open a new connection without a HELLO. The sequence numbers continue."""
    actor = stage.peer()
    actor.ping()
    sequence = actor.sequence
    actor.connect()
    actor.sequence = sequence
    actor.ping()


# -- tests with unusual HELLO messages ---------------------------------------------------------------------------------


def long_names(stage: Stage) -> None:
    """Send a HELLO with the longest possible texts and with non-ASCII characters."""
    actor = stage.stranger()
    groups, headers = ["g" * 255, "\u00fc\u20ac"], [("k" * 255, "v" * 1000), ("\u00e4", "\u00f6")]
    actor.greet(encoder.hello(actor.endpoint, "n" * 255, groups, 2, headers))
    actor.ping()


def huge_hello(stage: Stage) -> None:
    """Send a HELLO with two megabytes of headers."""
    actor = stage.stranger()
    headers = [(f"header {number}", "x" * 2000) for number in range(1000)]
    actor.say(encoder.HELLO, encoder.hello(actor.endpoint, headers=headers))
    raise Noted("refuses it" if actor.hear() is None else "accepts it")


def unknown_headers(stage: Stage) -> None:
    """Send headers that have a special meaning for some implementations, with invalid values."""
    actor = stage.stranger()
    headers = [
        ("X-ZYRE-EXT-2", "no such thing"),
        ("X-PUBLICKEY", "no key"),
        ("X-\x01", "\x7f"),
        ("dup", "1"),
        ("dup", "2"),
    ]
    actor.greet(encoder.hello(actor.endpoint, headers=headers))
    actor.ping()


def empty_name(stage: Stage) -> None:
    """Send a HELLO without a name."""
    actor = stage.stranger()
    actor.say(encoder.HELLO, encoder.hello(actor.endpoint, ""))
    if actor.hear() is None:
        raise Noted("refuses it")
    raise Noted("accepts it" if actor.is_kept() else "answers it, and drops the peer")


def endpoint_to_nowhere(stage: Stage) -> None:
    """Send HELLO messages with endpoints to which no connection is possible."""
    for endpoint in ("", "nonsense", "tcp://0.0.0.0:0", "ipc:///nowhere/at/all", "tcp://no-such-host.invalid:1"):
        stage.stranger().say(encoder.HELLO, encoder.hello(endpoint))


def its_own_endpoint(stage: Stage) -> None:
    """Send a HELLO with the node's own endpoint, so that it connects to itself."""
    stage.stranger().say(encoder.HELLO, encoder.hello(_read(stage.greeting)[0]))


def its_own_uuid(stage: Stage) -> None:
    """Send a HELLO with the node's own UUID."""
    actor = stage.stranger()
    actor.uuid = stage.uuid
    actor.connect()
    actor.say(encoder.HELLO, actor.hello())


def odd_identities(stage: Stage) -> None:
    """Connect with invalid ZeroMQ identities. A valid one is the byte 01 and a UUID."""
    for identity in (b"", b"x", b"\x01" + bytes(15), b"\x02" + bytes(16), b"\x01" * 200):
        actor: Actor = stage.stranger()
        actor.connect(identity)
        actor.say(encoder.HELLO, actor.hello())
