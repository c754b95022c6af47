"""What Python programmers expect of each object that a node hands out, beside threads, tasks, signals and errors."""
