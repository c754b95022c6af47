"""``python -m bench.jobs`` measures throughput.

The benchmark has a module of its own, because processes that multiprocessing spawns cannot import this one.
"""

from bench.jobs.throughput import main

if __name__ == "__main__":
    main()
