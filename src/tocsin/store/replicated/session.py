"""ctypes bindings to SQLite's session extension, for ``sqlite3`` connections.

They must use the same library as ``sqlite3``: two copies of SQLite in one process break each
other's file locks. https://sqlite.org/sessionintro.html

A changeset includes the old values of its rows, so applying it exposes a copy that has diverged.
"""

import _sqlite3
import ctypes
import sqlite3
import sys
from collections.abc import Container
from ctypes import CFUNCTYPE, POINTER, byref, c_char_p, c_int, c_void_p
from functools import cache
from typing import Any

from tocsin.domain.errors import StoreError

NEWEST_PYTHON = (3, 15)
"""The last version known to fit `_native_handle`. A wrong pointer could damage the database."""

_Filter = CFUNCTYPE(c_int, c_void_p, c_char_p)
_Conflict = CFUNCTYPE(c_int, c_void_p, c_int, c_void_p)
_FUNCTIONS: dict[str, tuple[Any, list[Any]]] = {
    "sqlite3session_create": (c_int, [c_void_p, c_char_p, POINTER(c_void_p)]),
    "sqlite3session_attach": (c_int, [c_void_p, c_char_p]),
    "sqlite3session_changeset": (c_int, [c_void_p, POINTER(c_int), POINTER(c_void_p)]),
    "sqlite3session_delete": (None, [c_void_p]),
    "sqlite3changeset_apply_v2": (
        c_int,
        [c_void_p, c_int, c_char_p, _Filter, _Conflict, c_void_p, c_void_p, c_void_p, c_int],
    ),
    "sqlite3_errstr": (c_char_p, [c_int]),
    "sqlite3_free": (None, [c_void_p]),
}
_ABORT, _NO_SAVEPOINT, _CONSTRAINT = 2, 1, 4
_CONFLICTS = {1: "has other values", 2: "is missing", 3: "exists already"}


class ReplicaUnusable(StoreError):
    """Raised if this node's replica is damaged or out of sync, and needs a snapshot."""


class UniqueConflict(ReplicaUnusable):
    """A replicated row change violates a unique index; a later change may resolve the conflict."""


@cache
def load_library() -> ctypes.CDLL:
    """Load the SQLite library; raises ``StoreError`` if this Python cannot use its sessions."""
    if sys.implementation.name != "cpython" or sys.version_info[:2] > NEWEST_PYTHON:
        raise StoreError(
            f"replication needs CPython 3.14 to 3.{NEWEST_PYTHON[1]}, and {sys.executable} is "
            f"{sys.implementation.name} 3.{sys.version_info[1]}; use one of them or Tocsin's image"
        )
    try:
        # The module's handle also resolves symbols of linked libraries.
        found = ctypes.CDLL(getattr(_sqlite3, "__file__", None))
        for name, (result, arguments) in _FUNCTIONS.items():
            function = getattr(found, name)
            function.restype, function.argtypes = result, arguments
    except (AttributeError, OSError, TypeError) as error:
        raise StoreError(
            f"replication needs SQLite's session extension, and the SQLite of {sys.executable} "
            "has none; use the Python of Debian or Ubuntu, or Tocsin's image"
        ) from error
    return found


def _native_handle(driver: sqlite3.Connection) -> c_void_p:
    """Return the ``sqlite3 *`` pointer, the first field of a CPython connection."""
    return c_void_p.from_address(id(driver) + object.__basicsize__)


def _check_result_code(code: int) -> None:
    if code:
        error = sqlite3.OperationalError(load_library().sqlite3_errstr(code).decode())
        error.sqlite_errorcode = code
        raise error


class Session:
    """A SQLite session that records row changes; close it before closing the connection."""

    def __init__(self, driver: sqlite3.Connection, *, idle: bool = False) -> None:
        self._session = c_void_p()
        _check_result_code(
            load_library().sqlite3session_create(
                _native_handle(driver), b"main", byref(self._session)
            )
        )
        if not idle:
            _check_result_code(load_library().sqlite3session_attach(self._session, None))

    def changes(self) -> bytes:
        """Return the recorded changeset; empty if there is no net change."""
        size, data = c_int(), c_void_p()
        _check_result_code(
            load_library().sqlite3session_changeset(self._session, byref(size), byref(data))
        )
        try:
            return ctypes.string_at(data, size.value) if size.value else b""
        finally:
            load_library().sqlite3_free(data)

    def close(self) -> None:
        """Stop recording row changes and free the session."""
        load_library().sqlite3session_delete(self._session)


def apply_changeset(driver: sqlite3.Connection, changes: bytes, tables: Container[str]) -> None:
    """Apply a changeset in the open transaction; the caller must roll back on error."""
    errors: list[ReplicaUnusable] = []
    table = ""

    def begins(_: object, name: bytes) -> int:
        nonlocal table
        table = name.decode()
        if table not in tables:  # SQLite would skip it silently
            errors.append(ReplicaUnusable(f"it has no table {table}"))
        return 1

    def conflicts(_: object, kind: int, __: object) -> int:
        if kind == _CONSTRAINT:
            errors.append(UniqueConflict(f"a row of {table} is not unique in it"))
        else:
            errors.append(ReplicaUnusable(f"a row of {table} {_CONFLICTS[kind]} in it"))
        return _ABORT

    code = load_library().sqlite3changeset_apply_v2(
        _native_handle(driver),
        len(changes),
        changes,
        _Filter(begins),
        _Conflict(conflicts),
        None,
        None,
        None,
        _NO_SAVEPOINT,
    )
    if errors:
        raise errors[0]
    _check_result_code(code)
