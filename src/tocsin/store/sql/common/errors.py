"""Conversion of a database driver's errors at the boundary of the store."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from tocsin.domain.errors import TocsinError


@contextmanager
def translated_errors(
    translate: Callable[[Exception, str], TocsinError | None], database: str
) -> Iterator[None]:
    """Re-raise the block's errors as what ``translate`` returns; ``None`` keeps the original."""
    try:
        yield
    except Exception as error:
        if (translated := translate(error, database)) is None:
            raise
        raise translated from error
