"""The check for jobs that print their outputs, and for runners that are too old to read them."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Protocol

from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.executions.declared_outputs import read_answer
from tocsin.domain.executions.model import State
from tocsin.domain.jobs.model import Job
from tocsin.domain.runners.model import HOW_TO_UPGRADE, OUTPUTS_VERSION, Runner
from tocsin.domain.runners.output_files import (
    format_redirection,
    list_printed_outputs,
    list_unseen_outputs,
)
from tocsin.domain.runners.warnings import wanted_command
from tocsin.domain.wording.phrases import count_noun, list_names
from tocsin.pacing import cooperatively
from tocsin.store.port import ExecutionQuery, ExecutionStore, RunnerReader
from tocsin.store.port.dependencies import DependencyStore

MAX_JOBS = 10_000
MAX_LISTED = 50


class _Store(DependencyStore, ExecutionStore, RunnerReader, Protocol): ...


async def check_outputs(store: _Store) -> CheckResult:
    """Find what would fail for want of an output. Code that Tocsin cannot see is only named."""
    jobs = await store.list_jobs_with_outputs(MAX_JOBS)
    old = [runner for runner in await store.list_runners(None) if not runner.host.reads_outputs]
    printing: list[Job] = []
    answering: list[Job] = []
    unseen: list[Job] = []
    selected: dict[str, Runner] = {}
    async for job in cooperatively(jobs):
        target = wanted_command(job)
        if list_printed_outputs(job.spec):
            printing.append(job)
        elif list_unseen_outputs(job.spec) or (not target and job.spec.target.deferral):
            unseen.append(job)
        elif not target and await _has_answered_with_log(store, job):
            answering.append(job)
        for runner in old:
            if target and runner.namespace == job.namespace and runner.is_selected_by(target):
                selected[runner.key_hash] = runner
    findings = []
    if printing:
        line = format_redirection(list_printed_outputs(printing[0].spec)[0])
        problem = f"these scripts print an output, but the log is not read: {_name(printing)}"
        remedy = f"write each output to its file, as in `{line}`"
        findings.append(Finding(code="outputs_printed", problem=problem, remedy=remedy))
    if answering:
        problem = f"these jobs last gave their outputs amid other text: {_name(answering)}"
        remedy = "return a JSON object, or only lines of NAME=VALUE"
        findings.append(Finding(code="outputs_amid_text", problem=problem, remedy=remedy))
    if selected:
        problem = (
            f"these runners are older than {OUTPUTS_VERSION}, so their jobs cannot give outputs: "
            f"{_name(list(selected.values()))}"
        )
        findings.append(Finding(code="outputs_runner", problem=problem, remedy=HOW_TO_UPGRADE))
    detail = f"{count_noun(len(jobs), 'job')} with outputs"
    if unseen:
        advice = f"check that these write or report theirs, and do not print them: {_name(unseen)}"
        detail += f"; {advice}"
        if findings:  # They take the place of the detail.
            findings[-1] = replace(findings[-1], remedy=f"{findings[-1].remedy}. Also {advice}")
    if len(jobs) == MAX_JOBS:
        return CheckResult(findings=findings, detail=f"only the first {detail}", skipped=True)
    return CheckResult(findings=findings, detail=detail)


async def _has_answered_with_log(store: _Store, job: Job) -> bool:
    """Whether a job's last success took its outputs from a text that no longer gives them."""
    states = (State.SUCCEEDED,)
    query = ExecutionQuery(namespace=job.namespace, job_id=job.id, states=states, limit=1)
    return any(
        not (response.truncated or read_answer(list(attempt.outputs), response.excerpt))
        for run in (await store.list_executions(query)).items
        for attempt in run.attempts[-1:]
        if attempt.outputs and (response := attempt.response)
    )


def _name(found: Sequence[Job | Runner]) -> str:
    names = [f"{own.name} [{own.namespace}]" for own in found]
    return list_names(names[:MAX_LISTED], len(names[MAX_LISTED:]))
