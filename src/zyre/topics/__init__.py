"""Values that nodes publish to topics. A topic is a group, and a published value is a shout.

with zyre.Node() as node:
    for message in node.subscribe("climate/*", Reading):
        print(message.topic, message.value.celsius)
"""

from zyre.topics.message import Message
from zyre.topics.subscription import AsyncSubscription, Subscription

__all__ = ["AsyncSubscription", "Message", "Subscription"]
