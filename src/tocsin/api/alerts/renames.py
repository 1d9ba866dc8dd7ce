"""The warning that names the rules and silences which have followed a rename."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import Request

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.context import ApiContext
from tocsin.api.http.warnings import warn
from tocsin.domain.wording.phrases import join_names

MAX_NAMED = 5


@asynccontextmanager
async def warning_of_rename(
    context: ApiContext, request: Request, patch: object
) -> AsyncIterator[None]:
    """Surround an edit. A new job or monitor with the former name would get other routing."""
    scope = get_caller_scope(request)
    name = patch.get("name") if isinstance(patch, dict) else None
    if not (isinstance(name, str) and scope.sees_all_jobs):
        yield
        return
    rules = context.services.rules.with_scope(scope)
    before = await rules.list_naming({name})
    yield
    if changed := [found for found in await rules.list_naming({name}) if found not in before]:
        names = join_names(changed[:MAX_NAMED], max(0, len(changed) - MAX_NAMED))
        warn(request, f"the new name replaces the old one in {names}")
