"""Invitation codes that are easy to say, such as 7-walnut-copper: the number of the invitation, and two of 256 words.

The two words carry only 16 bits of entropy. That is enough, because an attacker can test a guess only by asking the
inviting node, and three wrong guesses cancel the invitation.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Final

from zyre.errors import InvalidConfig
from zyre.security.pasted_text import as_typed

__all__ = ["MAX_INVITATION_NUMBER", "WORDS", "make_code", "read_code"]

#: Highest number of an invitation. The lowest is 1.
MAX_INVITATION_NUMBER: Final = 99

#: Short words that most learners of English know, and that do not sound alike.
_TEXT: Final = """
    acorn actor alarm album amber angel ankle apple apron arrow atlas autumn
    baker bamboo banana banjo barrel basket beach beaver bicycle bishop blanket bonfire
    border bottle branch bread breeze bridge bronze brother bubble bucket buffalo butter
    cabin cactus camel camera candle canyon carbon carpet castle cattle cellar chapel
    cherry chicken chimney cinema circle citrus clover cobra coffee comet compass copper
    coral cotton cousin coyote cradle crystal curtain cushion dancer desert diamond dinner
    doctor dolphin donkey dragon drummer eagle eclipse elbow elephant ember engine evening
    fabric falcon family farmer feather ferry fiddle finger flamingo flower forest fossil
    fountain freckle galaxy garden garlic ginger giraffe glacier goblin gorilla granite guitar
    hammer harbor harvest helmet hermit hockey holiday honey horizon hotel hunter iceberg
    island ivory jacket jaguar jasmine jigsaw jungle kernel kettle kitchen kiwi knuckle
    ladder lagoon lantern lemon leopard letter library lizard lobster lotus lumber lunch
    magnet mango maple marble market meadow medal melon mirror monkey morning muffin
    museum napkin needle nephew nickel notebook nutmeg oatmeal ocean olive onion orange
    orchard orchid otter oxygen oyster paddle palace pancake panther paper parrot peanut
    pebble pelican pencil pepper piano picnic pigeon pillow pirate planet plastic pocket
    poem pony potato prairie prince puzzle pyramid quartz rabbit radio rainbow raven
    ribbon river robin rocket rubber saddle sailor salmon sandal scissors shadow silver
    singer skeleton sparrow spider squirrel statue summer sunset swallow table teacher temple
    thunder ticket tiger tomato tractor trumpet tulip tunnel turtle umbrella uncle valley
    vanilla velvet village violin volcano waffle wagon walnut weather whistle willow window
    winter yogurt zebra zipper
    """
WORDS: Final = tuple(_TEXT.split())


def make_code(chance: int, in_use: Collection[int] = ()) -> tuple[int, str]:
    """Create an invitation code. Returns its number, and the whole code. ``chance`` is an unpredictable number of at
    least 32 bits. The numbers in ``in_use`` are avoided if possible."""
    chance, first = divmod(chance, len(WORDS))
    chance, second = divmod(chance, len(WORDS))
    numbers = range(1, MAX_INVITATION_NUMBER + 1)
    free = [number for number in numbers if number not in in_use] or numbers
    number = free[chance % len(free)]
    return number, f"{number}-{WORDS[first]}-{WORDS[second]}"


def read_code(text: str) -> tuple[int, str]:
    """Return the number and the whole code from a user's input. The input may have any punctuation, and ``code:`` at
    the beginning.

    Raises InvalidConfig. The code is never in the message.
    """
    typed = re.findall(r"[^\W_]+", as_typed(text).lower())
    number, *words = (typed[1:] if typed[:1] == ["code"] else typed) or [""]
    if not (number.isascii() and number.isdigit() and 1 <= int(number) <= MAX_INVITATION_NUMBER and len(words) == 2):
        raise InvalidConfig("an invitation code is a number and two words, such as 7-walnut-copper")
    unknown = next((word for word in words if word not in WORDS), None)
    if unknown is not None:
        raise InvalidConfig("one of the two words is not in the word list of the codes; check its spelling")
    return int(number), f"{int(number)}-{'-'.join(words)}"
