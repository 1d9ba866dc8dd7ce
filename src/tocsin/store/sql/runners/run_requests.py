"""The one place where runs are assigned to the runners that ask for them."""

from collections.abc import Callable, Iterable, Sequence
from functools import cache

from sqlalchemy import Connection

from tocsin.domain.deferred.attempts import DeferredRun, Phase
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.runners.command_runs import is_for_all_runners
from tocsin.domain.runners.run_admission import answer_request, overlap_per_runner
from tocsin.store.port.deferred import RunAnswers, RunRequest
from tocsin.store.sql.runners.rows import load_namespace_runners, load_runners


def answer_requests(
    conn: Connection,
    locked: Iterable[DeferredRun],
    requests: Sequence[RunRequest],
    load_job_runs: Callable[[str], Sequence[DeferredRun]],
    now: Millis,
) -> RunAnswers:
    """Apply runners' requests to locked runs; the caller stores the runs in the answers.

    ``load_job_runs`` returns the open runs of a job.
    """
    runs = {_key(run): run for run in locked}
    requests = [request for request in requests if (request.execution_id, request.number) in runs]
    if not requests:
        return {}
    exclusive = {key for key, run in runs.items() if overlap_per_runner(run) is not Overlap.ALLOW}
    # A runner's key or labels may have changed while its request waited. The lock keeps it from
    # getting two runs of an exclusive job through different nodes.
    runners = load_runners(conn, {request.key_hash for request in requests}, lock=bool(exclusive))
    job_runs, registered = cache(load_job_runs), cache(lambda at: load_namespace_runners(conn, at))
    answered = []
    for request in requests:
        key, runner = (request.execution_id, request.number), runners.get(request.key_hash)
        run = runs[key]
        if runner is None or runner.namespace != run.attempt.namespace:
            continue
        others = []
        if key in exclusive:
            job_id = run.attempt.job_id
            known = {_key(run): run for run in job_runs(job_id)} | runs
            others = [run for run in known.values() if run.attempt.job_id == job_id]
            others.remove(run)
        opens = run.attempt.phase is Phase.WAITING and is_for_all_runners(run)
        matching = registered(runner.namespace) if opens else ()
        runs[key] = answer_request(
            run, runner, request.claim, registered=matching, others=others, now=now
        )
        answered.append((request, key, runner))
    return {request: (runs[key], runner) for request, key, runner in answered}


def _key(run: DeferredRun) -> tuple[str, int]:
    return run.execution.id, run.attempt.number
