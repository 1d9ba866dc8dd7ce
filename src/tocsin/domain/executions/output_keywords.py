"""Applies a job's keywords to the output of deferred work and of commands.

Output is searched as it arrives, because only its beginning and end are kept. Each ``source``, a
runner's name, has a search of its own; deferred work has one source without a name.
"""

from msgspec.structs import replace

from tocsin.domain.deferred.attempts import DeferredRun, WorkerResult, update_attempt
from tocsin.domain.executions.keywords import KeywordSearch
from tocsin.domain.executions.model import ErrorKind


def search_output(
    run: DeferredRun, data: bytes, offset: int | None, source: str = ""
) -> DeferredRun:
    """Search the next chunk of an attempt's output for its keywords."""
    keywords, searches = run.attempt.keywords, run.attempt.searches
    if keywords is None:
        return run
    search = keywords.search(searches.get(source, KeywordSearch()), data, offset)
    return update_attempt(run, searches={**searches, source: search})


def apply_keywords(run: DeferredRun, result: WorkerResult, source: str = "") -> WorkerResult:
    """Turn a reported success into a failure if the keywords in the output say so."""
    keywords = run.attempt.keywords
    if keywords is None or result.error_kind is not None:
        return result
    error = keywords.error(run.attempt.searches.get(source, KeywordSearch()), "output")
    if error is None:
        return result
    return replace(result, error_kind=ErrorKind.KEYWORD, error=error, retry=None)
