"""``python -m zyre.sim.swarm``."""

import sys

from zyre.sim.scenarios.parallel_runs import main

if __name__ == "__main__":
    sys.exit(main())
