"""Connects groups of a cluster with an MQTT broker.

The bridge needs MQTT 5, because MQTT 3 has no user properties for the sender and number of a message. A group
gets a message once, even if several of its topics match. Retained messages are passed on when the bridge starts, and
to each later subscriber or member, but not again after a restart of the broker.

Bridges find each other by their heartbeats on ``BASE/bridge/+``. If the broker's access rules hide these topics, a
bridge starts up to 2 s later, and identifies the broker by its IP address and port instead. Bridges that use different
addresses for the broker then notice each other only at the first shout.

When the broker returns after an outage, the queued messages are sent within about five seconds.
"""

from __future__ import annotations

import logging
import os
import random
import secrets
import ssl
import sys
import threading
import time
from codecs import BOM_UTF8
from collections import deque
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import partial
from hashlib import sha256
from ipaddress import ip_address
from typing import Any, Final
from urllib.parse import unquote, urlsplit

from paho.mqtt import client as paho
from paho.mqtt.enums import CallbackAPIVersion, MQTTErrorCode
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties, VariableByteIntegers
from paho.mqtt.subscribeoptions import SubscribeOptions

from zyre.bridge.broker import BROKER_RESTART_DELAY, FLUSH_TIMEOUT, BrokerBridge
from zyre.bridge.broker_address import parse_address, refusal_of, tls_context
from zyre.bridge.broker_outbox import Message
from zyre.bridge.broker_peers import MAX_PEERS
from zyre.bridge.broker_records import Labels, PeerRecord, read_identity
from zyre.bridge.equal_shouts import EqualShouts
from zyre.bridge.mqtt.home_assistant import STATUS, HomeAssistant, buttons_of
from zyre.bridge.mqtt.publisher import Publisher
from zyre.bridge.mqtt.retained_messages import RetainedMessages
from zyre.bridge.mqtt.topics import OFFLINE, ONLINE, Topics, check_filter, filter_of
from zyre.bridge.wire import Shout, Whisper
from zyre.core.guests.limits import MAX_GROUPS, MAX_GROUPS_BYTES
from zyre.errors import CallError, NodeStopped, UsageError
from zyre.identity import PeerId
from zyre.node import Node
from zyre.services.runtime import runtime_of
from zyre.valid_names import check_group
from zyre.version import PROTOCOL
from zyre.wire.retained import HEADER as RETAINS_HEADER

__all__ = ["MqttBridge"]

_log = logging.getLogger("zyre")

#: Remedies for the codes with which a broker refuses a connection: an unknown version, or a wrong user or password.
_REMEDIES: Final = {
    132: "; the bridge needs a broker with MQTT 5, such as Mosquitto, which can itself connect to an older one",
    **dict.fromkeys((134, 135), "; give mqtt://USER:PASSWORD@HOST"),
}
#: Code for the end of a connection without a reason from the broker.
_NO_REASON: Final = 128
#: MQTT subscription identifier for the bridge's own topics. The topics in ``subscribe=`` get higher identifiers.
_OWN_SUBSCRIPTION_ID: Final = 1
#: MQTT's Receive Maximum: how many messages the broker may send us before it must wait for our acknowledgements.
_MAX_MESSAGES_IN_FLIGHT: Final = 1000
#: Longest time in seconds between two attempts to connect.
_MAX_RETRY_DELAY: Final = 2
#: Seconds for which ``stop`` waits for the MQTT library to shut down. The library may be stuck for 5 s in an attempt to
#: connect; it then finishes in the background.
_DISCONNECT_TIMEOUT: Final = 1.0
#: Access rules can hide a topic without any error. To detect that, a new bridge waits this many seconds for the broker
#: to send its own heartbeat back.
_HEARTBEAT_ECHO_TIMEOUT: Final = 2.0
#: Seconds for which the broker keeps messages for a bridge that has lost its connection.
_SESSION_EXPIRY: Final = 60
#: If this bridge is disconnected for this many seconds, the broker publishes its last will, "offline". The other
#: bridges then remove the peers of this bridge.
_WILL_DELAY: Final = 5
#: If the broker has lost our session, for example in a restart, we may have missed that peers of other clusters have
#: left. We remove those that aren't described again within this many seconds, which is enough for other bridges to
#: reconnect.
_REANNOUNCE_TIMEOUT: Final = 20.0
#: Retained messages arrive right after connecting, before the bridge is active and can deliver them. We hold this many,
#: and discard them as outdated if the bridge isn't active within the timeout, in seconds.
_MAX_RETAINED_MESSAGES: Final = 1000
_RETAINED_TIMEOUT: Final = 10.0
#: Longest random delay in seconds before a bridge repeats its announcements to a restarted Home Assistant. The delay is
#: random, so that not all bridges send at once.
_MAX_ANNOUNCE_DELAY: Final = 3.0
#: Buttons in Home Assistant call services of nodes. These are the timeout of a call in seconds, and the largest number
#: of calls at a time.
_PRESS_TIMEOUT: Final = 10.0
_MAX_CONCURRENT_PRESSES: Final = 8


class _TolerantClient(paho.Client):
    """A client that replaces byte order marks in the properties of a received message. MQTT allows them, but paho
    disconnects when it finds one."""

    def _handle_publish(self) -> MQTTErrorCode:
        packet, has_number = self._in_packet["packet"], self._in_packet["command"] & 0b110  # with QoS 1 or 2
        start = 2 + int.from_bytes(packet[:2]) + (2 if has_number else 0)  # after the topic and the packet's number
        end = start + sum(VariableByteIntegers.decode(packet[start : start + 4]))  # type: ignore[no-untyped-call]
        packet[start:end] = packet[start:end].replace(BOM_UTF8, b"???")
        return super()._handle_publish()


class MqttBridge(BrokerBridge):
    """Connects ``groups`` with the MQTT broker at ``url``: ``mqtt://HOST``, or ``mqtts://HOST`` with TLS. A user, a
    password and a port may be given: ``mqtt://USER:PASSWORD@HOST:1884``.

    Args:
        groups: names or patterns, such as ``lab-*``.
        topic: common beginning of all topics. By default ``zyre``, or ``zyre/CLUSTER`` for a cluster with a name.
        subscribe: further topics of the broker, each with the group that gets its messages. These messages have two
            frames: the topic and the payload.
        home_assistant: whether to announce nodes to Home Assistant that ask for it; see docs/reference/mqtt.md.
        ca: file with the certificates to trust, for a broker with a certificate that the system does not know.

    The broker must support MQTT 5. Raises InvalidConfig, InvalidName.
    """

    _labels = Labels("zyre-peer", "zyre-number", "zyre-frames", "zyre-id")
    _topics: Topics

    def __init__(
        self,
        node: Node,
        url: str,
        groups: Collection[str],
        *,
        topic: str | None = None,
        subscribe: Mapping[str, str] | None = None,
        home_assistant: bool = False,
        ca: str | os.PathLike[str] | None = None,
    ) -> None:
        parts = parse_address(url, "mqtt", "mqtts")
        self._other_topics = {check_filter(name): check_group(group) for name, group in (subscribe or {}).items()}
        self._topics = Topics(topic, runtime_of(node).host.machine.cluster)
        self._home_assistant = HomeAssistant(self._topics, self._say) if home_assistant else None
        self._host, self._port = parts.hostname or "", parts.port or (8883 if parts.scheme == "mqtts" else 1883)
        super().__init__(node, f"mqtt {self._host}", groups, self._other_topics.values())
        by_name = map(self._topics.group, self._names)
        own_topics = [self._topics.groups] if self._groups - self._names else by_name
        # Subscribe to the peer topics before the bridge topics. When a retained "offline" of a bridge arrives, we must
        # already have the descriptions of its peers in order to remove them.
        own_topics = [*own_topics, *(topic("+") for topic in (self._topics.peer, self._topics.bridge))]
        self._subscriptions = dict.fromkeys([*own_topics, self._topics.whisper("+")], _OWN_SUBSCRIPTION_ID)
        """All topics to receive, each with the number of its subscription. If a topic matches several subscriptions,
        the broker sends a message once for each, with the number of the subscription."""
        for name in self._other_topics:
            self._subscriptions.setdefault(name, _OWN_SUBSCRIPTION_ID + len(self._subscriptions))
        self._overlaps = EqualShouts()
        self._has_session = True
        """False if the broker has restarted, and has forgotten the clients that were connected."""
        self._retained: deque[Callable[[], object]] = deque(maxlen=_MAX_RETAINED_MESSAGES)
        """The deliveries of retained messages, which run when this bridge becomes active."""
        self._kept = RetainedMessages()
        self._connected_at = 0.0
        self._asked: dict[int | None, list[str]] = {}
        """The topics of each SUBSCRIBE packet that the broker hasn't acknowledged yet, by packet identifier."""
        self._unseen: set[PeerId] = set()
        """The peers of other clusters that the broker has not described again since it lost this bridge's session."""
        self._ignored: dict[PeerId, str] = {}
        """The peers that a bridge with another protocol has described, each with that bridge. If the bridge crashes, we
        must delete these descriptions, too, or each new bridge would warn of them."""
        self._presses = threading.BoundedSemaphore(_MAX_CONCURRENT_PRESSES)
        self._client = self._new_client(tls_context(parts, "mqtts", ca), parts.username, parts.password)
        self._publisher = Publisher(self._client)
        self._outbox = self._publisher.outbox

    def _new_client(self, tls: ssl.SSLContext | None, user: str | None, password: str | None) -> paho.Client:
        client = _TolerantClient(
            CallbackAPIVersion.VERSION2, client_id=f"zyre-{secrets.token_hex(8)}", protocol=paho.MQTTv5
        )
        client.reconnect_delay_set(1, _MAX_RETRY_DELAY)
        if user is not None:
            client.username_pw_set(unquote(user), None if password is None else unquote(password))
        if tls is not None:
            client.tls_set_context(tls)
        will = Properties(PacketTypes.WILLMESSAGE)  # type: ignore[no-untyped-call]
        will.WillDelayInterval = _WILL_DELAY
        client.will_set(self._topics.bridge(self.node.uuid), OFFLINE, qos=1, retain=True, properties=will)
        client.on_connect, client.on_disconnect = self._on_connect, self._on_disconnect
        client.on_connect_fail, client.on_message = self._on_connect_fail, self._on_message
        client.on_publish, client.on_subscribe = self._on_publish, self._on_subscribe
        return client

    # -- life ----------------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Connect in the background, and again whenever the connection is lost."""
        properties = Properties(PacketTypes.CONNECT)  # type: ignore[no-untyped-call]
        properties.SessionExpiryInterval = _SESSION_EXPIRY
        properties.ReceiveMaximum = _MAX_MESSAGES_IN_FLIGHT
        self._client.connect_async(self._host, self._port, keepalive=15, properties=properties)
        self._client.loop_start()
        self._start_thread()

    def abandon(self) -> None:
        """Mark the bridge as stopped in a forked child, and close the child's copy of the socket. Otherwise the
        connection would stay open when the parent exits, and the broker wouldn't notice that the bridge is gone."""
        super().abandon()
        if (connection := self._client.socket()) is not None:
            connection.close()

    def _disconnect(self) -> None:
        if not self.problem:
            self._publisher.open(self._outbox.connection)
            self._say(self._topics.bridge(self.node.uuid), OFFLINE, is_kept=True)
            self._outbox.flush(FLUSH_TIMEOUT)
        ending = threading.Thread(target=self._end_client, name="zyre-bridge-end", daemon=True)
        ending.start()
        ending.join(_DISCONNECT_TIMEOUT)

    def _end_client(self) -> None:
        self._client.disconnect()
        self._client.loop_stop()
        self._client.reinitialise()  # closes all sockets, even if the library has just reconnected

    def _on_active(self) -> None:
        super()._on_active()
        if self._home_assistant is not None:  # another bridge may have replaced the earlier announcements
            self._home_assistant = HomeAssistant(self._topics, self._say)
        self._kept.for_new_members(self._uuid, self._own_node.peers())  # the present members get shouts instead
        while self._retained:
            job = self._retained.popleft()
            if time.monotonic() < self._connected_at + _RETAINED_TIMEOUT:
                job()

    def _check(self, now: float) -> None:
        super()._check(now)
        if self.active and self._other_topics:
            for whisper in self._kept.for_new_members(self._uuid, self._own_node.peers()):
                self._speak(whisper, now)

    def _on_query(self, query: Whisper, now: float) -> None:
        for answer in self._kept.answers(query, time.monotonic()):
            self._own_node.deliver(answer, self, self._active_at, now)

    def _keep(self, group: str, source: str, frames: tuple[bytes, ...], *, is_retained: bool) -> None:
        self._kept.note(group, source, frames, time.monotonic(), is_retained=is_retained)
        if self._kept and RETAINS_HEADER not in self._headers:
            self._headers = {**self._headers, RETAINS_HEADER: "1"}
            self._check_soon()

    def _joined_groups(self) -> tuple[str, ...]:
        """Also keep the broker's guest in groups that have lost their last member, because MQTT clients may still
        subscribe to them. If that exceeds the limits of a guest, return only the groups that are needed."""
        needed, guest = super()._joined_groups(), self._own_node.guest(self._uuid)
        groups = tuple(sorted({*needed, *(guest.groups if guest and self.active else ())}))
        return groups if len(groups) <= MAX_GROUPS and len("".join(groups).encode()) <= MAX_GROUPS_BYTES else needed

    def _send_heartbeat(self) -> None:
        topic, fields = self._topics.bridge(self.node.uuid), {self._labels.identity: f"{0:016x} {self._uuid}"}
        self._publish(Message(topic, ONLINE.encode(), fields, is_value=True, is_kept=True))

    def _do_without_heartbeats(self, address: str) -> None:
        """Fall back to identifying the broker by its IP address and port, if its access rules have hidden our
        heartbeat."""
        if self._has_heartbeats is None:
            if ip_address(address).is_loopback:  # 127.0.0.1 is a different broker on each computer
                address = urlsplit(self.node.endpoint).hostname or address
            self._has_heartbeats = False
            self._meet(sha256(f"mqtt {address}:{self._port} {self._topics.base}".encode()).hexdigest()[:32])
            self._check_soon()

    # -- from the groups to the broker -----------------------------------------------------------------------------

    def _announce(self, changed: Collection[PeerRecord], gone: Collection[PeerId]) -> None:
        for uuid in gone:
            if self._home_assistant is not None:
                self._home_assistant.leave(uuid)
            if uuid not in self._peers.far:  # don't erase a description that another bridge has published
                self._say(self._topics.peer(uuid), "", is_kept=True)
        for record in changed:
            publish_state = partial(self._say, self._topics.peer(record.uuid), record.encode(), is_kept=True)
            if self._home_assistant is None:
                publish_state()
            else:
                self._home_assistant.show(record, publish_state)

    def _say(self, topic: str, payload: str, is_kept: bool = False) -> None:
        """Publish the new value of a topic."""
        self._publish(Message(topic, payload.encode(), {}, is_value=True, is_kept=is_kept))

    def _publish(self, message: Message) -> None:
        self._publisher.send(message)

    # -- from the broker to the groups: called in the thread of the MQTT client ----------------------------------------

    def _on_connect(self, client: paho.Client, data: Any, flags: Any, reason: Any, properties: Any) -> None:
        if reason.is_failure:
            self.problem = f"the broker refuses the connection: {reason}{_REMEDIES.get(reason.value, '')}"
            return
        connection = self._outbox.connection
        self._has_session = flags.session_present or not connection
        if not self._has_session:
            self._later(lambda: self._publisher.open(connection), BROKER_RESTART_DELAY)
        self._connected_at = self._connected_at or time.monotonic()
        is_numbered = getattr(properties, "SubscriptionIdentifierAvailable", 1)
        self._asked.clear()
        for number in sorted(set(self._subscriptions.values())):
            topics = [
                (topic, self._options(topic, is_first=not connection))
                for topic, known in self._subscriptions.items()
                if known == number
            ]
            if self._home_assistant is not None and number == _OWN_SUBSCRIPTION_ID:
                topics.append((STATUS, SubscribeOptions(qos=1, retainHandling=2)))
                topics.append((self._topics.press("+"), SubscribeOptions(qos=1, retainHandling=2)))
            subscription = Properties(PacketTypes.SUBSCRIBE)  # type: ignore[no-untyped-call]
            if is_numbered:
                subscription.SubscriptionIdentifier = number
            _, packet = client.subscribe(topics, properties=subscription)
            self._asked[packet] = [topic for topic, _ in topics]
        with self._guard:
            self.problem = ""
            self._publisher.begin(properties)
            self._send_heartbeat()
            self._announce(self._peers.own.values(), ())  # describe the peers before their queued messages
            if not flags.session_present:
                self._begin_session()
        self._await_heartbeat(client.socket(), _HEARTBEAT_ECHO_TIMEOUT)

    def _await_heartbeat(self, socket: Any, seconds: float) -> None:
        if self._has_heartbeats is None and socket is not None:
            with suppress(OSError):  # the connection has ended already
                self._later(partial(self._do_without_heartbeats, socket.getpeername()[0]), seconds)

    def _on_publish(self, client: paho.Client, data: Any, number: int, reason: Any, properties: Any) -> None:
        if reason.is_failure:
            self._await_heartbeat(client.socket(), 0.0)
        self._publisher.confirm(reason)

    def _options(self, topic: str, *, is_first: bool) -> SubscribeOptions:
        """Return the options for a subscription. For topics with user data, we ask for retained messages only on the
        first connection (``is_first``). Otherwise programs would receive them again as new messages after each restart
        of the broker."""
        is_description = topic in (self._topics.peer("+"), self._topics.bridge("+"))
        # We want our own heartbeat back, and MQTT forbids the option "no local" on shared subscriptions.
        has_echo = topic == self._topics.bridge("+") or filter_of(topic) != topic
        handling = 1 if is_description or is_first else 2
        return SubscribeOptions(
            qos=1, noLocal=not has_echo, retainAsPublished=not is_description, retainHandling=handling
        )

    def _on_subscribe(self, client: paho.Client, data: Any, number: int, reasons: Any, properties: Any) -> None:
        if self._has_session:
            self._publisher.open(self._outbox.connection)
        for topic, reason in zip(self._asked.pop(number, ()), reasons, strict=False):
            if reason.is_failure:
                _log.warning(
                    "the MQTT broker refuses the topic %s to the bridge: %s; see its access rules", topic, reason
                )

    def _begin_session(self) -> None:
        """Announce this cluster's peers again, because the broker has restarted, perhaps together with Home Assistant.
        Later, remove peers of other clusters that have not been described again."""
        unseen = self._unseen = set(self._peers.far)
        self._announce_all()
        if unseen:
            self._later(lambda: self._forget_unseen(unseen), _REANNOUNCE_TIMEOUT)

    def _forget_unseen(self, unseen: set[PeerId]) -> None:
        for uuid in unseen if unseen is self._unseen else ():
            self._peers.lose(uuid)

    def _on_connect_fail(self, client: paho.Client, data: Any) -> None:
        # The MQTT library calls this method while it handles the exception, but does not pass the exception as an
        # argument.
        self.problem = refusal_of(sys.exc_info()[1], self._host, self._port, "broker")

    def _on_disconnect(self, client: paho.Client, data: Any, flags: Any, reason: Any, properties: Any) -> None:
        self._outbox.close()
        cause = "" if reason.value == _NO_REASON else f": {reason}"
        self.problem = self.problem or f"the connection to the broker was lost{cause}"

    def _on_message(self, client: paho.Client, data: Any, message: paho.MQTTMessage) -> None:
        self._take(message.topic, lambda: self._process(message))

    def _process(self, message: paho.MQTTMessage) -> None:
        topic, payload = message.topic, bytes(message.payload)
        numbers = getattr(message.properties, "SubscriptionIdentifier", None)  # None if the broker sends no numbers
        if numbers is None or _OWN_SUBSCRIPTION_ID in numbers:
            fields = dict(getattr(message.properties, "UserProperty", ()))
            self._process_own(topic, payload, fields, is_retained=message.retain)
        if topic == self._topics.bridge(self.node.uuid):
            return
        for pattern, group in self._other_topics.items():
            is_meant = numbers is None or self._subscriptions[pattern] in numbers
            if is_meant and paho.topic_matches_sub(filter_of(pattern), topic):
                self._keep(group, topic, (topic.encode(), payload), is_retained=message.retain)
                self._when_active(message.retain, partial(self._shout, pattern, group, topic.encode(), payload))

    def _when_active(self, is_retained: bool, job: Callable[[], object]) -> None:
        """Run ``job``, which delivers a message. If the message is retained and this bridge isn't active yet, postpone
        the job: the message would be dropped now, and the broker sends it only once."""
        if is_retained and not self.active:
            self._retained.append(job)
        else:
            job()

    def _shout(self, pattern: str, group: str, *frames: bytes) -> None:
        """Shout a message to a group. If several topic filters of the group match, the broker sends the message once
        for each, and we drop the duplicates."""
        shout, now = Shout(self._uuid, group, frames), time.monotonic()
        if not self._overlaps.is_copy(shout, pattern, now - _SESSION_EXPIRY, now):
            self._deliver(shout)

    def _gets_itself(self, shout: Shout) -> bool:
        if shout.sender != self._uuid or len(shout.content) != 2:
            return super()._gets_itself(shout)
        topic, others = shout.content[0].decode(errors="replace"), self._other_topics.items()
        return any(group == shout.group and paho.topic_matches_sub(pattern, topic) for pattern, group in others)

    def _process_own(self, topic: str, payload: bytes, fields: Mapping[str, str], *, is_retained: bool) -> None:
        """Process a message on one of the bridge's own topics."""
        last, group = topic.rpartition("/")[2], self._topics.group_of(topic)
        if group is not None:
            if self._admits(group):
                if self._labels.sender not in fields:  # otherwise a node has sent it, and retains its values itself
                    self._keep(group, "", (payload,), is_retained=is_retained)
                self._when_active(is_retained, partial(self._receive, topic, payload, fields, group))
        elif topic == self._topics.whisper(last):
            self._receive(topic, payload, fields, PeerId.parse(last))
        elif topic == STATUS:
            if payload == ONLINE.encode():
                self._later(self._announce_all, random.uniform(0.0, _MAX_ANNOUNCE_DELAY))
        elif topic == self._topics.peer(last):
            self._on_description(PeerId.parse(last), payload)
        elif topic == self._topics.press(last):
            self._on_press(PeerId.parse(last), payload.decode(errors="replace"))
        elif topic == self._topics.bridge(last):
            self._on_heartbeat(last, payload.decode(errors="replace"), fields, is_retained=is_retained)

    def _on_heartbeat(self, bridge: str, state: str, fields: Mapping[str, str], *, is_retained: bool) -> None:
        if state == ONLINE:
            self._meet(read_identity(fields.get(self._labels.identity, ""))[1], bridge)
            # Our own heartbeat is back, so the retained heartbeats of all other bridges have arrived, too.
            if bridge == self.node.uuid and not is_retained:
                self._has_heartbeats = True
                self._check(time.monotonic())
        elif bridge == self.node.uuid:  # the broker has published the will of our earlier connection
            self._send_heartbeat()
        elif state == OFFLINE:  # delete what that bridge has left on the broker
            self._last_seen.pop(bridge, None)
            for uuid in [*self._peers.of(bridge), *(uuid for uuid, by in self._ignored.items() if by == bridge)]:
                self._say(self._topics.peer(uuid), "", is_kept=True)
                self._peers.lose(uuid)
                self._on_description(uuid, b"")
            self._say(self._topics.bridge(bridge), "", is_kept=True)

    def _on_description(self, uuid: PeerId, payload: bytes) -> None:
        self._unseen.discard(uuid)
        self._ignored.pop(uuid, None)
        if (record := PeerRecord.decode(uuid, payload, self._admits)) is not None:
            if record.protocol != PROTOCOL and len(self._ignored) < MAX_PEERS:
                self._ignored[uuid] = record.bridge
            self._meet(record.guest, record.bridge)
            self._on_record(record)
            return
        self._peers.forget(uuid)
        self._check_soon()
        if uuid in self._peers.own:  # another bridge deleted it while this one was disconnected
            self._announce([self._peers.own[uuid]], ())

    # -- Home Assistant ------------------------------------------------------------------------------------------------

    def _announce_all(self) -> None:
        if self._home_assistant is not None and self.active:
            self._home_assistant.show_all_again()

    def _later(self, job: Callable[[], object], seconds: float) -> None:
        """Call ``job`` after this number of seconds, unless the bridge has been stopped."""

        def wait() -> None:
            if not self._over.wait(seconds):
                self._take(self._name, job)

        threading.Thread(target=wait, name="zyre-bridge-later", daemon=True).start()

    def _on_press(self, uuid: PeerId, service: str) -> None:
        """Call the service of a node, because its button in Home Assistant was pressed. Only services that the node has
        listed in its header can be called."""
        record = self._peers.own.get(uuid)
        if record is None or service not in buttons_of(record):
            return
        if self._presses.acquire(blocking=False):
            threading.Thread(target=self._call, args=(record, service), name="zyre-bridge-press", daemon=True).start()
        else:
            _log.warning("the bridge ignores a button: %d services have not answered yet", _MAX_CONCURRENT_PRESSES)

    def _call(self, record: PeerRecord, service: str) -> None:
        try:
            self.node.request(record.uuid, service, timeout=_PRESS_TIMEOUT)
        except (CallError, NodeStopped, UsageError) as error:
            _log.warning("the button %s of %s has failed: %s", service, record.name, error)
        finally:
            self._presses.release()
