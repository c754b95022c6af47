"""The stock and the open orders of a shop. till.py and kitchen.py import it."""

from dataclasses import dataclass, field

import zyre


class SoldOut(Exception):
    pass


@dataclass
class Shop(zyre.Replicated):
    stock: dict[str, int] = field(default_factory=dict)
    open: dict[int, tuple[str, int]] = field(default_factory=dict)
    last: int = 0

    def restock(self, item: str, count: int) -> None:
        self.stock[item] = self.stock.get(item, 0) + count

    def order(self, item: str, count: int) -> int:
        if self.stock.get(item, 0) < count:
            raise SoldOut(item)
        self.stock[item] -= count
        self.last += 1
        self.open[self.last] = item, count
        return self.last

    def served(self, number: int) -> None:
        self.open.pop(number, None)
