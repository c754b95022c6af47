"""A token bucket, which limits a rate, such as that of a guest's frames."""

from __future__ import annotations

__all__ = ["TokenBucket"]


class TokenBucket:
    """Accepts ``burst`` frames at once, and then ``rate`` frames per second."""

    def __init__(self, rate: float, burst: int) -> None:
        self._rate, self._burst = rate, float(burst)
        self._tokens = self._burst
        self._refilled = 0.0

    def take(self, tokens: float = 1) -> None:
        """Take the tokens for a frame. The balance may become negative, which makes the next ``pause`` longer."""
        self._tokens -= tokens

    def pause(self, now: float) -> float:
        """Return the seconds until the next frame may be read."""
        self._tokens = min(self._burst, self._tokens + (now - self._refilled) * self._rate)
        self._refilled = now
        return 0.0 if self._tokens >= 1 else (1 - self._tokens) / self._rate
