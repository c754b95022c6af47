"""A token bucket, which limits a rate, such as that of a guest's frames."""

from __future__ import annotations

__all__ = ["TokenBucket"]


class TokenBucket:
    """Accepts ``burst`` frames at once, and then ``rate`` frames per second. Both may be changed at any time."""

    def __init__(self, rate: float, burst: float) -> None:
        self.rate, self.burst = rate, float(burst)
        self.tokens = self.burst
        """The balance. Only ``pause`` adds to it, so a hot path can skip that call while tokens are left."""
        self._refilled = 0.0

    def take(self, tokens: float = 1) -> None:
        """Take the tokens for a frame. The balance may become negative, which makes the next ``pause`` longer."""
        self.tokens -= tokens

    def pause(self, now: float) -> float:
        """Return the seconds until the next frame may be read."""
        self.tokens = min(self.burst, self.tokens + (now - self._refilled) * self.rate)
        self._refilled = now
        return 0.0 if self.tokens >= 1 else (1 - self.tokens) / self.rate
