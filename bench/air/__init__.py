"""Benchmarks on a model of Wi-Fi; see docs/reference/speed/speed-on-wifi.md."""
