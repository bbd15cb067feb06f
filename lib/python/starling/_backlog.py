"""Bounded queues for events that were read from the library on the way to a completion."""
from collections import deque
from typing import Generic, TypeVar

from .events import Event, KeysChanged, NameLost, Overflow, Ready

T = TypeVar("T")


class Backlog(Generic[T]):
    """A FIFO queue that tracks the size of its items. The producer must stop once it is full."""

    def __init__(self, bytes_max: int) -> None:
        self._items: deque[tuple[T, int]] = deque()
        self._free_bytes = self._bytes_max = bytes_max

    def __len__(self) -> int:
        return len(self._items)

    def full(self) -> bool:
        return self._free_bytes <= 0

    def half_full(self) -> bool:
        return self._free_bytes <= self._bytes_max // 2

    def push(self, item: T, size: int) -> None:
        self._items.append((item, size))
        self._free_bytes -= size

    def pop(self) -> T:
        item, size = self._items.popleft()
        self._free_bytes += size
        return item


class EventBacklog(Backlog[Event]):
    """Replaces the events that do not fit by an Overflow. Keeps Ready, NameLost and the newest keyring."""

    def __init__(self, bytes_max: int) -> None:
        super().__init__(bytes_max)
        self._dropped = 0
        self._deferred: dict[type[Event], tuple[Event, int]] = {}

    def push(self, item: Event, size: int) -> None:
        if not self.full():
            super().push(item, size)
        elif isinstance(item, (KeysChanged, NameLost, Ready)):
            self._deferred[type(item)] = item, size
        else:
            self._dropped += item.count if isinstance(item, Overflow) else 1

    def pop(self) -> Event:
        event = super().pop()
        if not self.full():
            if self._dropped:
                super().push(Overflow(self._dropped), 0)
            for deferred in self._deferred.values():
                super().push(*deferred)
            self._dropped, self._deferred = 0, {}
        return event
