"""What programs usually do, beside the library that they would choose instead: ``python -m bench.everyday``."""
