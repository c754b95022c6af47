"""Topics of an MQTT bridge.

BASE/group/GROUP     messages of a group, in both directions
BASE/whisper/UUID    messages to one peer
BASE/press/UUID      names of services that Home Assistant's buttons call at a peer
BASE/peer/UUID       description of a peer in the connected groups, as JSON; retained while the peer is here
BASE/bridge/UUID     "online" or "offline"; retained, and set by the broker if the bridge is gone

In names of groups and clusters, each byte of ``+``, ``#``, control characters and non-characters such as U+FFFF is
percent-encoded. In group names, ``%`` is encoded, too. Slashes are encoded only if the topic would have more than 200.
An "offline" stays retained until another bridge has seen it.
"""

from __future__ import annotations

import re
from typing import Final
from urllib.parse import unquote

from zyre.errors import InvalidConfig

__all__ = ["OFFLINE", "ONLINE", "Topics", "check_filter", "filter_of", "is_text", "is_topic"]

ONLINE: Final = "online"
OFFLINE: Final = "offline"

#: Characters for which a broker may end the connection: control characters, surrogates and Unicode's non-characters.
_INVALID: Final = re.compile(
    r"[\x00-\x1f\x7f-\x9f\ud800-\udfff\ufdd0-\ufdef"
    + "".join(rf"\U{plane:04x}fffe\U{plane:04x}ffff" for plane in range(17))
    + "]"
)
#: Characters that must be escaped in names: the invalid ones, the wildcards ``+`` and ``#``, and our escape character
#: ``%``.
_FORBIDDEN: Final = re.compile(f"[%+#]|{_INVALID.pattern}")
#: The longest string that MQTT allows, and the most slashes that Mosquitto accepts in a topic.
_MAX_TEXT_BYTES, _MAX_SLASHES = 65_535, 200
#: A valid topic filter: ``+`` stands for one level of a topic, and ``#`` for all further ones.
_FILTER: Final = re.compile(r"(?:(?:\+|[^+#/\0]*)/)*(?:\+|#|[^+#/\0]*)")
#: The beginning of a shared subscription: of all clients that use the same name, one gets each message.
_SHARED: Final = re.compile(r"\$share/[^+#/\0]+/(?=.)")


def is_text(text: str) -> bool:
    """Whether MQTT allows a text in a topic or a property."""
    return (text.isprintable() or not _INVALID.search(text)) and len(text.encode()) <= _MAX_TEXT_BYTES


def is_topic(topic: str) -> bool:
    """Whether a message can be published on a topic."""
    return bool(topic) and is_text(topic) and "+" not in topic and "#" not in topic and topic.count("/") <= _MAX_SLASHES


def _escape(name: str) -> str:
    """Return a name as a part of a topic. Each byte of a forbidden character becomes ``%`` and two digits."""
    return _FORBIDDEN.sub(lambda found: "".join(f"%{byte:02X}" for byte in found[0].encode()), name)


def check_filter(topic: str) -> str:
    """Return a topic filter if it is valid. Raises InvalidConfig."""
    if not is_topic(re.sub("[+#]", "_", topic)) or not _FILTER.fullmatch(filter_of(topic)):
        raise InvalidConfig(
            f"{topic!r} is no topic of MQTT: + and # stand alone between slashes, and # only at the end"
        )
    if filter_of(topic).startswith("$share"):
        raise InvalidConfig(f"{topic!r} is no shared subscription of MQTT; give $share/NAME/TOPIC")
    return topic


def filter_of(topic: str) -> str:
    """The filter that the topics of a subscription match: without ``$share/NAME/``, if it is shared."""
    return _SHARED.sub("", topic, count=1) if topic.startswith("$share/") else topic


class Topics:
    """Creates and reads the names of the bridge's topics, which all begin with ``base``: by default ``zyre``, or
    ``zyre/CLUSTER`` for a cluster with a name. Raises InvalidConfig."""

    def __init__(self, base: str | None, cluster: str = "") -> None:
        if base is None:  # ``%`` stays unescaped here, because users have stored these topics in their devices
            base = f"zyre/{_escape(cluster).replace('%25', '%')}" if cluster else "zyre"
        if not base or not is_topic(f"{base}/group/_"):
            raise InvalidConfig(f"{base!r} cannot begin a topic of MQTT; give a text without + and #, such as zyre/lab")
        self.base = base
        self.groups = f"{base}/group/#"

    def group(self, name: str) -> str:
        start, level = f"{self.base}/group/", _escape(name)
        return start + (level if (start + level).count("/") <= _MAX_SLASHES else level.replace("/", "%2F"))

    def group_of(self, topic: str) -> str | None:
        """Return the group of a topic, or None if the topic belongs to no group."""
        group = unquote(topic.removeprefix(f"{self.base}/group/"))
        return group if group and self.group(group) == topic else None

    def peer(self, uuid: str) -> str:
        return f"{self.base}/peer/{uuid}"

    def whisper(self, uuid: str) -> str:
        return f"{self.base}/whisper/{uuid}"

    def press(self, uuid: str) -> str:
        return f"{self.base}/press/{uuid}"

    def bridge(self, uuid: str) -> str:
        return f"{self.base}/bridge/{uuid}"
