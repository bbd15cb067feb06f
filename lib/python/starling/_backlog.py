"""A bounded queue for deliveries that were read from the library on the way to a completion."""
from collections import deque
from typing import Generic, TypeVar

T = TypeVar("T")


class Backlog(Generic[T]):
    """A FIFO queue that tracks the size of its items. The producer must stop once it is full."""

    def __init__(self, bytes_max: int) -> None:
        self._items: deque[tuple[T, int]] = deque()
        self._free_bytes = bytes_max

    def __len__(self) -> int:
        return len(self._items)

    def full(self) -> bool:
        return self._free_bytes <= 0

    def push(self, item: T, size: int) -> None:
        self._items.append((item, size))
        self._free_bytes -= size

    def pop(self) -> T:
        item, size = self._items.popleft()
        self._free_bytes += size
        return item
