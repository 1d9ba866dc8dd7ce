"""Commands that write directly to the server's database, and need no key."""

from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any

from tocsin.cli.common.failure import CommandFailed, ExitCode, validation_error
from tocsin.domain.errors import InvalidInput, NotFound, TocsinError

if TYPE_CHECKING:
    from tocsin.node.settings import Settings


def write_directly[T](
    database: str | None, what: str, write: Callable[[Settings], Coroutine[Any, Any, T]]
) -> T:
    """Run ``write`` with the server's settings; ``what`` names its subject in errors."""
    import asyncio

    from tocsin.cli.host.settings import effective_settings, invalid_settings_error

    settings = effective_settings({} if database is None else {"database": database})
    try:
        return asyncio.run(write(settings))
    except InvalidInput as error:
        if any(problem.field == "database" for problem in error.problems):
            raise invalid_settings_error(error) from None
        raise validation_error(f"{what} was refused", error) from None
    except NotFound as error:
        raise CommandFailed(str(error), exit_code=ExitCode.NOT_FOUND) from None
    except TocsinError as error:
        raise CommandFailed(str(error)) from error
