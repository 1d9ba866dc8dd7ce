"""The base class of immutable values on hot paths.

A ``msgspec.Struct`` is created and copied ten times as fast as a frozen dataclass.

Values that exist for every job or run, and cannot be part of a cycle, have ``gc=False``. The
garbage collector would otherwise stop all calls while it visits them.
"""

from dataclasses import Field, fields, make_dataclass
from functools import cache
from typing import TYPE_CHECKING, Any, TypeAlias

from msgspec import Struct

Json: TypeAlias = bool | int | float | str | list["Json"] | dict[str, "Json"] | None


class _DataclassFieldsDescriptor:
    def __get__(self, _: object, owner: type[Struct]) -> dict[str, Field[Any]]:
        return _dataclass_fields(owner.__struct_fields__)


@cache
def _dataclass_fields(names: tuple[str, ...]) -> dict[str, Field[Any]]:
    return {field.name: field for field in fields(make_dataclass("Value", names))}


class Value(Struct, frozen=True):
    """An immutable ``msgspec.Struct`` that also supports ``dataclasses.replace``.

    Type checkers accept that call on any struct, so it must work at run time. On hot paths, use the
    faster ``msgspec.structs.replace``.
    """

    if not TYPE_CHECKING:
        __dataclass_fields__ = _DataclassFieldsDescriptor()
