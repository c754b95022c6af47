"""Shows the open orders and the stock of the shop in till.py.

python kitchen.py
"""

from shop import Shop

import zyre

with zyre.Node("kitchen", store="kitchen.db") as node:
    for shop in node.replica("SHOP", Shop).changes():
        print("open", len(shop.open), "stock", shop.stock, flush=True)
