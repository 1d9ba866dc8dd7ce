"""JSON codecs for internal state, which is stored by field name, omitting defaults.

New fields need a default, and renaming a field needs a migration.
"""

import json
from collections.abc import Iterable
from functools import cached_property

import msgspec
import structlog
from pydantic import TypeAdapter, ValidationError
from pydantic_core import PydanticSerializationError

from tocsin.domain.errors import StoreCorrupt

log = structlog.stdlib.get_logger("tocsin.store")


class Codec[T]:
    """A JSON codec for a dataclass."""

    def __init__(self, kind: type[T]) -> None:
        self._kind = kind
        self._name = kind.__name__

    @cached_property
    def _adapter(self) -> TypeAdapter[T]:
        return TypeAdapter(self._kind)

    def dump(self, value: T) -> str:
        """Encode a value as JSON, replacing lone surrogates."""
        try:
            return self._adapter.dump_json(value, exclude_defaults=True).decode()
        except PydanticSerializationError:
            plain = self._adapter.dump_python(value, exclude_defaults=True)
            return _dump_json_without_surrogates(plain)

    def load(self, text: str) -> T:
        """Decode JSON; raises ``StoreCorrupt`` if it is invalid."""
        try:
            return self._adapter.validate_json(text)
        except (ValidationError, ValueError) as error:
            raise StoreCorrupt(f"a stored {self._name} cannot be read: {error}") from error

    def try_load(self, text: str) -> T | None:
        """Decode JSON, or log the error and return ``None``."""
        try:
            return self.load(text)
        except StoreCorrupt as error:
            log.error("row.unreadable", error=str(error))  # noqa: TRY400  # no traceback needed
            return None

    def load_readable(self, texts: Iterable[str]) -> list[T]:
        """Decode JSON texts, logging and skipping unreadable ones."""
        return [value for value in map(self.try_load, texts) if value is not None]


class StructCodec[T](Codec[T]):
    """A faster JSON codec for msgspec structs, used for every report."""

    def __init__(self, kind: type[T]) -> None:
        self._decode = msgspec.json.Decoder(kind).decode
        self._name = kind.__name__

    def dump(self, value: T) -> str:
        """Encode a value as JSON, replacing lone surrogates."""
        try:
            return msgspec.json.encode(value).decode()
        except UnicodeEncodeError:
            return _dump_json_without_surrogates(msgspec.to_builtins(value))

    def load(self, text: str) -> T:
        """Decode JSON; raises ``StoreCorrupt`` if it is invalid."""
        try:
            return self._decode(text)
        except (msgspec.DecodeError, UnicodeError, TypeError) as error:
            raise StoreCorrupt(f"a stored {self._name} cannot be read: {error}") from error


def _dump_json_without_surrogates(plain: object) -> str:
    return json.dumps(plain, ensure_ascii=False).encode("utf-8", "replace").decode()
