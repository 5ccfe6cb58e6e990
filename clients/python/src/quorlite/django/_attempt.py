"""Makes model objects new again when an attempt of `run_transaction` is rolled back.

Django keeps a generated key in its object after a rollback, and SQLite gives the same key to the next row. If an
attempt has saved an order as row 42, the next attempt's `order.save()` would update another client's order 42. Each
attempt therefore records the keys that the database generates, and the objects that may have copied them.
"""

import contextlib
import functools
from collections.abc import Iterator, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from django.db.models import Model
from django.utils.hashable import make_hashable

# Transactions on different databases can be nested.
_running_attempts: ContextVar[tuple[Attempt, ...]] = ContextVar("running_attempts", default=())


@dataclass
class _Insert:
    """The state of an object before its INSERT."""

    instance: Any
    was_adding: bool
    database: str | None
    # The value, which is `None` or an expression, of each key field that the database fills in.
    placeholders: dict[Any, Any]


class Attempt:
    """The objects that one attempt has saved on `connection`."""

    def __init__(self, connection: Any) -> None:
        self.connection = connection
        self._inserts: list[_Insert] = []
        self._saved_by_id: dict[int, Any] = {}
        self._inserted_ids: set[int] = set()
        # The inserted object from which each saved object has copied a key. `refresh_from_db` discards that reference.
        self._key_sources: dict[tuple[int, Any], Any] = {}
        # Pairs of a field and its value. The key that an upsert returns can also belong to an older row.
        self._new_keys: set[tuple[Any, Any]] = set()
        self._upserted_keys: set[tuple[Any, Any]] = set()

    @contextlib.contextmanager
    def record(self) -> Iterator[None]:
        """Records the objects that are saved in the block."""
        _observe_saves()
        token = _running_attempts.set((*_running_attempts.get(), self))
        try:
            yield
        finally:
            _running_attempts.reset(token)

    def record_save(self, instance: Any) -> None:
        """Records an object that is about to copy the keys of its related objects."""
        self._saved_by_id[id(instance)] = instance
        for field in _list_foreign_keys(instance):
            related = field.get_cached_value(instance, None)
            if id(related) in self._inserted_ids:
                self._key_sources[id(instance), field] = related

    def record_insert(self, query: Any, returning_fields: Sequence[Any], rows: Sequence[Any]) -> None:
        """Records a successful INSERT, before Django assigns the returned `rows` to the query's objects."""
        keys = self._upserted_keys if query.on_conflict else self._new_keys
        for position, instance in enumerate(query.objs):
            placeholders = {}
            row = rows[position] if rows else None
            for field, value in zip(returning_fields, row or (), strict=False):
                if _is_generated_key(instance, field):
                    placeholders[field] = getattr(instance, field.attname)
                    keys.add((field, make_hashable(value)))
            self._inserted_ids.add(id(instance))
            self._inserts.append(_Insert(instance, instance._state.adding, instance._state.db, placeholders))

    def reset_objects(self) -> bool:
        """Removes the attempt's keys from all objects. Returns false if a foreign key may still contain one."""
        self._restore_related_objects()
        is_complete = True
        for instance in self._saved_by_id.values():
            if instance._state.db not in (None, self.connection.alias):
                continue
            for field in _list_foreign_keys(instance):
                is_complete &= self._reset_foreign_key(instance, field)
            for field in instance._meta.private_fields:
                if hasattr(field, "fk_field"):
                    self._reset_generic_foreign_key(instance, field)
        # If an object was inserted several times, its earliest state wins.
        for insert in reversed(self._inserts):
            insert.instance._state.adding = insert.was_adding
            insert.instance._state.db = insert.database
            for field, placeholder in insert.placeholders.items():
                setattr(insert.instance, field.attname, placeholder)
        return is_complete

    def _restore_related_objects(self) -> None:
        for (instance_id, field), related in self._key_sources.items():
            instance = self._saved_by_id[instance_id]
            if vars(instance).get(field.attname) == vars(related).get(field.target_field.attname):
                field.set_cached_value(instance, related)

    def _reset_foreign_key(self, instance: Any, field: Any) -> bool:
        # Attribute access would load a deferred field, and an assignment would discard the related object.
        values = vars(instance)
        key = (_find_referenced_field(field), make_hashable(values.get(field.attname)))
        has_inserted_target = id(field.get_cached_value(instance, None)) in self._inserted_ids
        if key in self._upserted_keys and not has_inserted_target:
            return False
        if key in self._new_keys or key in self._upserted_keys:
            # The next save copies the related object's new key.
            values[field.attname] = None
            if field.remote_field.parent_link:
                values[field.target_field.attname] = None
            if field.is_cached(instance) and not has_inserted_target:
                field.delete_cached_value(instance)
        return True

    def _reset_generic_foreign_key(self, instance: Any, field: Any) -> None:
        related = field.get_cached_value(instance, None)
        if id(related) not in self._inserted_ids:
            return
        key = (_find_referenced_field(related._meta.pk), make_hashable(vars(instance).get(field.fk_field)))
        if key in self._new_keys or key in self._upserted_keys:
            setattr(instance, field.name, None)


def find_attempt(connection: Any) -> Attempt | None:
    """Returns the attempt that is running on `connection`."""
    return next((each for each in reversed(_running_attempts.get()) if each.connection is connection), None)


def _list_foreign_keys(instance: Any) -> list[Any]:
    return [field for field in instance._meta.concrete_fields if field.is_relation]


def _is_generated_key(instance: Any, field: Any) -> bool:
    if field.generated or not (field.unique or field in getattr(instance._meta, "pk_fields", ())):
        return False
    value = getattr(instance, field.attname)
    return value is None or hasattr(value, "resolve_expression")


def _find_referenced_field(field: Any) -> Any:
    """Follows a foreign key, also through the parent links of inherited models."""
    while field.is_relation:
        field = field.target_field
    return field


@functools.cache
def _observe_saves() -> None:
    """Wraps the method in which `save`, `bulk_create` and `bulk_update` copy the keys of related objects.

    The bulk methods send no signal, and change all their objects before a backend sees the first batch.
    """
    model: Any = Model
    copy_related_keys = model._prepare_related_fields_for_save

    @functools.wraps(copy_related_keys)
    def record_and_copy(instance: Any, *args: Any, **kwargs: Any) -> Any:
        for attempt in _running_attempts.get():
            attempt.record_save(instance)
        return copy_related_keys(instance, *args, **kwargs)

    model._prepare_related_fields_for_save = record_and_copy
