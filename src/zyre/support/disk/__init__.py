"""Files on disk: safe writes, checksums, damage, locks, encodings and removed drives."""
