"""The service with which nodes fetch each other's flight recorders. ``zyre.recording`` writes them to a file."""
