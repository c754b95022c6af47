"""The differences of macOS, on an imitation. No test here has run on a Mac."""
