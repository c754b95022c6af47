"""Leads from the names of other libraries, such as Celery, Redis, MQTT, Pyro5 and ROS, to those of zyre."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, ClassVar, Final, NoReturn

__all__ = ["HINTS", "Hinting", "hint_for", "refuse_keywords"]

#: For each place, the usual wrong names with their remedy. A place is an object, or the keywords of some methods.
HINTS: Final[Mapping[str, Mapping[str, str]]] = {
    "node": {
        "lock semaphore mutex": "use node.group(GROUP).lock(NAME)",
        "barrier": "use node.group(GROUP).barrier(NAME, SIZE)",
        "elect election campaign is_leader": "use contest() and leader() of node.group(GROUP)",
        "submit enqueue delay apply_async send_task queue": "use node.jobs(...).put(...)",
        "task expose register rpc create_service": "offer a function with @node.function, or use node.object(OBJECT)",
        "proxy create_client lookup": "use node.remote(NAME), or node.call(NAME, ...)",
        "emit broadcast create_publisher": "use node.publish(TOPIC, VALUE)",
        "send": "use node.publish(TOPIC, VALUE), or node.whisper(PEER, ...) for one peer",
        "pubsub psubscribe listen create_subscription": "use node.subscribe(PATTERN)",
        "unsubscribe": "call close() on the object that node.subscribe() has returned",
        "get set hget hset kv get_parameter declare_parameter": "use node.state(GROUP), which works like a dict",
        "incr counter": "use node.state(GROUP).counter(NAME).add()",
        "xadd xread log": "use node.eventlog(GROUP), with append() and read()",
        "spin loop_forever serve serve_forever requestLoop": "use node.run()",
        "loop_start": "use node.start(), or a 'with' block",
        "close disconnect shutdown destroy_node loop_stop": "use node.stop(), or a 'with' block",
    },
    "jobs": {
        "submit enqueue delay apply_async send add push": "use put(...), which returns a ticket",
        "worker process consume": "use work(FUNCTION)",
        "revoke": "use cancel(ID)",
        "AsyncResult fetch_job result": "use ticket(ID).result()",
    },
    "function jobs": {
        "submit enqueue apply_async delay remote": "use put(...), which returns a ticket",
        "work worker": "a worker only offers the function, with @node.function",
        "AsyncResult fetch_job result": "use ticket(ID).result()",
    },
    "ticket": {
        "get wait": "use result(timeout)",
        "ready done": "use the attribute finished",
        "status": "use the attribute info",
        "revoke": "use cancel()",
    },
    "send": {
        "reliable qos ack confirm": "use mode='reliable'",
        "durable persistent": "use shout or whisper with mode='durable', or node.eventlog(GROUP)",
        "retained latch": "use retain=True",
    },
    "subscribe": {
        "reliable qos": "a subscription gets every value; the publisher chooses with mode=",
        "conflate latest queue_size depth": "use newest=True to skip to the latest value",
    },
    "remote": {
        "retries max_retries tries": "use retry=True",
        "node host target to": "use peer=",
    },
    "call": {
        "timeout peer group retry all": "for an option of the call, use node.remote(NAME, {name}=...)(ARGUMENTS)",
    },
}


def hint_for(place: str, name: str) -> str:
    """Return the remedy for a wrong name, after a semicolon. It is empty if the name is no usual guess."""
    remedies = (remedy for names, remedy in HINTS[place].items() if name in names.split())
    return next((f"; {remedy.format(name=name)}" for remedy in remedies), "")


def refuse_keywords(place: str, method: Callable[..., object], unknown: Iterable[str]) -> NoReturn:
    """Raise Python's error for the first of the ``unknown`` keywords of a method, with a remedy.

    If the method collects them, it annotates them as ``**unknown: Never``, so that type checkers still report them.
    """
    from zyre.support.spelling import closest  # imported late to keep ``import zyre`` fast
    from zyre.support.system.signatures import signature_of

    name = next(iter(unknown))
    known = [one.name for one in signature_of(method).parameters.values() if one.default is not one.empty]
    nearest = closest(name, known, 0.7)
    hint = hint_for(place, name) or (f"; did you mean {nearest!r}?" if nearest else "")
    raise TypeError(f"{method.__name__}() got an unexpected keyword argument {name!r}{hint}")


class Hinting:
    """A base class that adds the remedy to the AttributeError for a usual guess."""

    __slots__ = ()

    _hint_place: ClassVar[str]

    if not TYPE_CHECKING:  # a type checker that sees this method accepts every attribute, also misspelt ones

        def __getattr__(self, name):
            if hint := hint_for(self._hint_place, name):
                raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}{hint}")
            # Python has discarded the first error, which may have come from inside a property.
            return object.__getattribute__(self, name)
