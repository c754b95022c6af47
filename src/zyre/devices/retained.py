"""Gives a device the retained values of its groups and patterns. They look like any other shout.

A value counts as received when it is sent, and not when it is queued, because the mailbox may still drop it.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from zyre.devices.mailbox import Delivery, Mailbox, message_delivery
from zyre.devices.subscriptions import Subscriptions
from zyre.errors import UsageError
from zyre.guests.retained import Due, RetainedValues

__all__ = ["DeviceValues"]


class DeviceValues:
    """Connects ``retained`` with the subscriptions and the mailbox of one session."""

    def __init__(self, retained: RetainedValues, subscriptions: Subscriptions, mailbox: Mailbox) -> None:
        self.retained, self._subscriptions, self._mailbox = retained, subscriptions, mailbox
        self._is_new = retained.is_unused
        self._offered: Sequence[bytes] | None = None
        """The content of the retained value that was queued last, by which ``prepare`` recognises it."""

    def follow(self, *, had_host: bool = False) -> None:
        """Apply the device's present subscriptions. If it ``had_host`` before this session, it may have any value."""
        names = self._subscriptions.names
        self.retained.subscribe(names, names if had_host and self._is_new else ())
        self._is_new = False

    def restart(self, *, was_asleep: bool) -> None:
        """Forget what the device had, because its program has begun again."""
        self.retained.subscribe(())
        self._offered = None  # if it is still queued, it must be noted again
        if not was_asleep:  # otherwise the replies were fetched for this start
            self.retained.drop_replies()

    def suspend(self) -> RetainedValues:
        """End the session. Returns the state with which a later session can go on."""
        backlog = self._mailbox.backlog()
        for message in backlog.messages:
            is_sent = backlog.unconfirmed and message is backlog.messages[0]
            if "group" in message.head and (is_sent or message.content is self._offered):
                self.retained.doubt(message.head["group"])
        self.retained.drop_replies()
        self.retained.ask_again()
        return self.retained

    def refill(self) -> None:
        """Queue the next retained value, if the device has got everything else."""
        while not len(self._mailbox) and (due := self.retained.next(self._names_for)) is not None:
            if not due.is_unsure:
                self._offer(due)

    def _names_for(self, peer: str, topic: str) -> list[str]:
        return self._subscriptions.names_for(topic)

    def _offer(self, due: Due) -> None:
        shout = due.shout
        self._offered = content = list(shout.content)
        delivery = message_delivery(shout.peer, shout.name, shout.group, content)
        if patterns := [one for one in self._subscriptions.matching(shout.group) if one in due.patterns]:
            delivery.head["patterns"] = patterns
        if due.is_update:
            with suppress(UsageError):  # it is too long, and the device has been told of a loss already
                self._mailbox.put(delivery)
        else:
            self._mailbox.put_message(delivery)

    def prepare(self, shout: Delivery) -> Delivery:
        """Note that a shout is about to be sent, and add the patterns that it matches."""
        if shout.content is self._offered:
            return shout
        head, topic = shout.head, shout.head["group"]
        self.retained.note(head["peer"], topic, shout.content, self._subscriptions.names_for(topic))
        patterns = self._subscriptions.matching(topic)
        return Delivery(head | {"patterns": patterns}, shout.content) if patterns else shout
