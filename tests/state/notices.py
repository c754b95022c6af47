"""Judges ``change.lost`` by the true history of all writes. Each written value must be unique."""

from zyre.state.replica import Replica


class Notices:
    """Watches all replicas of this process."""

    def __init__(self, monkeypatch):
        self._ancestors, self._built_on, self._replaced = {}, set(), []
        put = Replica._put

        def watch(replica, slot, item, lost=None):
            before = replica.get(slot)
            if item.life == replica.life:
                self._ancestors[item.value] = {before.value, *self._ancestors[before.value]} if before else set()
                self._built_on.add(before and before.value)
            elif before and before.life == replica.life:
                self._replaced.append((before.value, item.value, lost))
            put(replica, slot, item, lost)

        monkeypatch.setattr(Replica, "_put", watch)

    @property
    def given(self):
        return [own for own, _, lost in self._replaced if lost]

    @property
    def missing(self):
        """The values that vanished in silence, although no other writer had seen them."""
        return [own for own, _, lost in self._replaced if not lost and own not in self._built_on]

    @property
    def wrong(self):
        """The values that were called lost, although their successor descends from them."""
        return [own for own, winner, lost in self._replaced if lost and own in self._ancestors[winner]]
