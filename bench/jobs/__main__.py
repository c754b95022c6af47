"""``python -m bench.jobs`` measures throughput.

Worker processes have to import the functions that they run, and multiprocessing cannot import a package's
``__main__`` for them. The benchmark is therefore in ``throughput.py``.
"""

from bench.jobs.throughput import main

if __name__ == "__main__":
    main()
