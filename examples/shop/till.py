"""One of the three tills of a shop. The shop sells as long as two of them run.

    python till.py front        # and "back" and "garden", on this computer or on paired ones

Type a verb, an id, an item and a count, such as "restock monday pie 30" or "order basket1 pie 2". If a till crashes,
type its last line again on any till: a line with the same id has its effect only once.
"""

import sys

from shop import Shop, SoldOut

import zyre

name = sys.argv[1]
with zyre.Node(name, store=f"{name}.db") as node:
    shop = node.replica("SHOP", Shop, size=3)
    for line in sys.stdin:
        verb, id, item, count = line.split()
        try:
            print(id, "number", getattr(shop.remote(id=id, timeout=None), verb)(item, int(count)), flush=True)
        except SoldOut:
            print(id, "sold out", flush=True)
