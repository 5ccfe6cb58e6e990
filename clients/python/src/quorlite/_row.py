"""The equivalent of `sqlite3.Row`, which accepts only cursors of `sqlite3`."""

from collections.abc import Iterator, Sequence
from typing import Any


class Row(Sequence[Any]):
    """A row factory whose rows support access by position and by case-insensitive column name."""

    __slots__ = ("_description", "_values")

    def __init__(self, cursor: Any, values: tuple[Any, ...]) -> None:
        self._description = cursor.description
        self._values = values

    def keys(self) -> list[str]:
        """Returns the column names."""
        return [column[0] for column in self._description]

    def __getitem__(self, key: int | str | slice) -> Any:
        if not isinstance(key, str):
            return self._values[key]
        for column, value in zip(self._description, self._values, strict=True):
            if column[0] == key or (key.isascii() and column[0].lower() == key.lower()):
                return value
        raise IndexError("No item with that key")

    def __iter__(self) -> Iterator[Any]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Row):
            return NotImplemented
        return (self._description, self._values) == (other._description, other._values)

    def __hash__(self) -> int:
        return hash((self._description, self._values))

    def __repr__(self) -> str:
        return f"<quorlite.Row {dict(zip(self.keys(), self._values, strict=True))}>"
