"""The classes that the tests replicate."""

from dataclasses import dataclass, field

import zyre


class SoldOut(Exception):
    def __init__(self, item, left):
        super().__init__(f"only {left} of {item}")
        self.left = left


@dataclass
class Shop(zyre.Replicated):
    stock: dict[str, int] = field(default_factory=dict)
    open: dict[int, tuple[str, int]] = field(default_factory=dict)
    last: int = 0

    def restock(self, item: str, count: int = 1) -> None:
        self.stock[item] = self.stock.get(item, 0) + count

    def order(self, item: str, count: int) -> int:
        """Changes the shop before it checks the stock, so that an exception has something to undo."""
        self.last += 1
        self.open[self.last] = item, count
        self.stock[item] = self.stock.get(item, 0) - count
        if self.stock[item] < 0:
            raise SoldOut(item, self.stock[item] + count)
        return self.last

    def served(self, number: int) -> None:
        del self.open[number]

    @property
    def total(self) -> int:
        return sum(self.stock.values())
