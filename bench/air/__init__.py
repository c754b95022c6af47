"""Benchmarks on a model of Wi-Fi; see docs/topics/speed-on-wifi.md."""
