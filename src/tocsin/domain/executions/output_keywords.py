"""Applies a job's keywords, bounds and outputs to the output of deferred work and of commands.

Output is searched as it arrives, because only its beginning and end are kept. Each ``source``, a
runner's name, has a search of its own; deferred work has one source without a name. A runner
drops output that comes too fast, so it searches too, and its result says what it has found.
"""

from msgspec.structs import replace

from tocsin.domain.deferred.attempts import DeferredRun, WorkerResult, update_attempt
from tocsin.domain.executions.declared_outputs import Found, judge_outputs
from tocsin.domain.executions.keywords import KeywordSearch
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.instant import Millis
from tocsin.domain.numbers.runs import judge_success
from tocsin.domain.numbers.scanner import Scan, finish_scan, scan_chunk


def search_output(
    run: DeferredRun, data: bytes, offset: int | None, source: str = ""
) -> DeferredRun:
    """Search the next chunk of an attempt's output for its keywords and numbers."""
    attempt = run.attempt
    if (keywords := attempt.keywords) is not None:
        search = keywords.search(attempt.searches.get(source, KeywordSearch()), data, offset)
        run = update_attempt(run, searches={**attempt.searches, source: search})
    if (rules := attempt.number_rules) is not None:
        scan = scan_chunk(rules.scanned, attempt.scans.get(source, Scan()), data, offset)
        run = update_attempt(run, scans={**attempt.scans, source: scan})
    return run


def add_found_keywords(
    run: DeferredRun, source: str, *, failure: int | None, success: int | None
) -> DeferredRun:
    """Add the keywords that a runner has found, by their positions in the attempt's lists."""
    attempt = run.attempt
    if attempt.keywords is None:
        return run
    search = attempt.searches.get(source, KeywordSearch())
    if search.failure is None and failure is not None and failure < len(attempt.keywords.failure):
        search = replace(search, failure=attempt.keywords.failure[failure])
    if success is not None:
        search = replace(search, success=True)
    return update_attempt(run, searches={**attempt.searches, source: search})


def check_values(run: DeferredRun, result: WorkerResult, found: Found, cure: str) -> WorkerResult:
    """Add the job's outputs to a result that ``check_output`` has passed or failed."""
    if (declared := run.attempt.outputs) is None:
        return result
    judged = judge_outputs(declared.names, found, result, cure)
    return replace(result, **judged, retry=False if "error" in judged else result.retry)


def check_output(
    run: DeferredRun, result: WorkerResult, now: Millis, source: str = "", began: Millis = 0
) -> WorkerResult:
    """Turn a reported success into a failure if the output's keywords or numbers say so.

    ``began`` is when the work started, if that was after the attempt's start.
    """
    if result.error_kind is not None:
        return result
    attempt = run.attempt
    search = attempt.searches.get(source, KeywordSearch())
    if attempt.keywords is not None and (error := attempt.keywords.error(search, "output")):
        return replace(result, error_kind=ErrorKind.KEYWORD, error=error, retry=None)
    if (rules := attempt.number_rules) is None:
        return result
    scan = attempt.scans.get(source, Scan())
    duration = max(0, min(result.finished_at or now, now) - (began or attempt.started_at))
    note = "" if scan.offset else "the run had no output"
    readings = rules.complete(finish_scan(rules.scanned, scan), duration)
    judged = judge_success(rules, readings, result.details, note)
    return replace(result, **judged, retry=False)
