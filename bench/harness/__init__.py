"""Parts that the benchmarks share: processes of contestants, measures, statistics and reports."""
