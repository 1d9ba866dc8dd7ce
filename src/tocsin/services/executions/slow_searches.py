"""Searches for many keywords in long output, which must not hold up a transaction."""

from functools import partial

from tocsin.domain.deferred.attempts import DeferredRun
from tocsin.domain.executions.output_keywords import search_output
from tocsin.pacing import run_aside


async def search_output_ahead(
    run: DeferredRun, data: bytes, offset: int | None, source: str = ""
) -> None:
    """Do a slow ``search_output`` in a thread, so that the next one has its result at once."""
    keywords = run.attempt.keywords
    if keywords is not None and keywords.are_slow_to_find(len(data)):
        await run_aside(run.attempt.namespace, partial(search_output, run, data, offset, source))
