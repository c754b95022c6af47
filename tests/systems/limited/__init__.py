"""Systems that lack a call, forbid it, or answer "unknown"."""
