"""Benchmarks against other implementations: ``python -m bench`` prints ratios to libzyre.

Absolute numbers vary with the load of the machine. So each round runs all contestants one after the other, and the
report shows the ratios within a round, with their spread. Everything runs in a private network.

Each end has a process of its own. libzyre is driven by loops in C if there is a compiler. Round trips are sampled from
several pairs of processes, because some pairs stay slow for as long as they run.

Results go to bench/results, as JSON with two plots. After ``--baseline``, later runs list the ratios that are more than
15 % worse. Contestants are in bench/peers/__init__.py, and goals in bench/harness/goals.py.
"""

import os

# Benchmarks give their computers separate homes. With one key, these count as paired, and the user's own pairings and
# `zyre private` don't affect a measurement.
os.environ.setdefault("ZYRE_PAIRINGS", os.path.join(os.path.dirname(__file__), "results", "pairings"))
