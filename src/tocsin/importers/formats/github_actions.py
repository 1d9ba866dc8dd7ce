"""Import scheduled GitHub Actions workflows: ``curl`` steps as jobs, other work as monitors."""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from graphlib import CycleError, TopologicalSorter
from typing import Any

from tocsin.importers.entries import NAME_MARKER
from tocsin.importers.errors import Untranslatable
from tocsin.importers.fields import (
    as_mapping,
    describe_unknown_fields,
    get_integer,
    get_mapping,
    get_mappings,
    get_text,
    get_text_mapping,
    list_unknown_fields,
)
from tocsin.importers.formats import known_fields
from tocsin.importers.formats.github_conditions import Value, expand_expressions, is_condition_true
from tocsin.importers.names import name_from_url
from tocsin.importers.references import NOT_A_SECRET, make_placeholder, naming_all_missing
from tocsin.importers.results import ImportCollector, explain_monitor_fallback
from tocsin.importers.shell.calls import HttpCall
from tocsin.importers.shell.command import is_only_logging, parse_script_call

FIELD_NAMES = {
    "schedule": "on.schedule",
    "target.url": "its URL",
    "target.headers": "a header",
    "target.timeout": "timeout-minutes",
}
GRACE = "1h"
"""Covers the delay with which GitHub starts a scheduled run, and the run itself."""

_SHELL_OPTIONS = {"": "-e", "sh": "-e", "bash": "-e -o pipefail"}
_BEYOND_A_REQUEST = ("uses", "strategy", "container", "services")
_HOSTED_RUNNER = re.compile(r"(?:ubuntu|macos)-(?:latest|slim|[\d.]+(?:-arm)?)")
_RUN_FILES = dict.fromkeys(("GITHUB_OUTPUT", "GITHUB_STEP_SUMMARY"), "/dev/null")
"""Files that only GitHub reads. A step that uses another's output is not converted."""
_PING_ADVICE = (
    "add the repository secret TOCSIN_PING_URL: https://SERVER/ping/KEY, with the key from "
    "'tocsin keys create github --action ping'"
)


@dataclass(frozen=True, kw_only=True, slots=True)
class _Run:
    """A job of a workflow, in the run that one of the workflow's schedules starts."""

    workflow: Mapping[str, Any]
    id: str
    job: Mapping[str, Any]
    schedule: dict[str, str]
    schedule_comment: str
    collector: ImportCollector
    results: Mapping[str, str]
    """``success`` or ``skipped`` for each job of which that is certain while nothing fails."""

    @property
    def location(self) -> str:
        return f"jobs.{self.id} at {self.schedule['cron']}"

    def lookup(self, name: str, environment: Mapping[str, str] | None = None) -> Value:
        """Return the value of a name in an expression, or a placeholder for it."""
        context, _, key = name.partition(".")
        variables = self.collector.options.variables
        if name in variables or (context in {"secrets", "vars"} and key in variables):
            return variables.get(name, variables.get(key))
        if name in {"github.token", "secrets.GITHUB_TOKEN"}:
            raise Untranslatable("it uses the token that GitHub issues for each run")
        if name == "github.event_name":
            return "schedule"
        if name == "github.event.schedule":
            return self.schedule["cron"]
        if context == "inputs" or name.startswith("github.event.inputs."):
            return None
        needed, _, detail = key.partition(".")
        result = self.results.get(needed) if context == "needs" else None
        if result == "skipped" or (result and detail == "result"):
            return result if detail == "result" else None
        if context == "env" and environment and key in environment:
            return environment[key]
        if context == "secrets":
            scope = (str(self.job.get("environment")), key.upper())
            return make_placeholder(name, self.collector.secrets.allocate(key, scope))
        if context == "vars" or name in {
            "github.repository",
            "github.repository_owner",
            "github.ref",
        }:
            return make_placeholder(name, NOT_A_SECRET)
        raise Untranslatable(f"it uses {name}, which only GitHub knows")


def read_github_actions(documents: Iterable[Any], collector: ImportCollector) -> None:
    """Import what each schedule of each workflow runs."""
    collector.field_names = FIELD_NAMES
    for workflow in documents:
        with collector.skip_on_error("on.schedule"):
            triggers = workflow.get("on")
            for entry in get_mappings(triggers, "schedule") if isinstance(triggers, dict) else ():
                _import_schedule(workflow, entry, collector)


def _import_schedule(
    workflow: Mapping[str, Any], entry: Mapping[str, Any], collector: ImportCollector
) -> None:
    schedule = {"cron": get_text(entry, "cron"), "timezone": get_text(entry, "timezone", "UTC")}
    comment = describe_unknown_fields({"schedule": entry}, known_fields.GITHUB_SCHEDULE)
    count = len(collector.entries)
    runs: dict[str, _Run] = {}
    results: dict[str, str] = {}
    followers: dict[str, list[_Run]] = defaultdict(list)
    for name, job in get_mapping(workflow, "jobs").items():
        with collector.skip_on_error(f"jobs.{name} at {schedule['cron']}"):
            runs[name] = _Run(
                workflow=workflow,
                id=name,
                job=as_mapping(job, "the job"),
                schedule=schedule,
                schedule_comment=comment,
                collector=collector,
                results=results,
            )
            for needed in _get_needs(job):
                followers[needed].append(runs[name])
    doubts = _evaluate_conditions(runs, results)
    for name, run in runs.items():
        with collector.skip_on_error(run.location):
            if name in doubts:
                _add_monitor(
                    run, doubts[name], "its `if` may skip it, which counts as a missed run"
                )
            elif results.get(name) != "skipped":
                _import_run(run, followers[name])
    if len(collector.entries) == count:
        collector.skip(f"on.schedule {schedule['cron']}", "no job runs on this schedule")


def _get_needs(job: Mapping[str, Any]) -> list[str]:
    needs = job.get("needs") or []
    return list(map(str, needs if isinstance(needs, list) else [needs]))


def _evaluate_conditions(
    runs: Mapping[str, _Run], results: dict[str, str]
) -> dict[str, Untranslatable]:
    """Fill in ``results``, and return an error for each job whose ``if`` is unknown."""
    needs = {name: _get_needs(run.job) for name, run in runs.items()}
    try:
        order = [name for name in TopologicalSorter(needs).static_order() if name in runs]
    except CycleError:
        raise Untranslatable("the `needs` of its jobs form a cycle") from None
    doubts = {}
    after_skip: set[str] = set()  # A skip passes even through jobs that run all the same.
    for name in order:
        run = runs[name]
        if any(results.get(needed) == "skipped" or needed in after_skip for needed in needs[name]):
            after_skip.add(name)
        try:
            if not is_condition_true(run.job.get("if"), run.lookup, after_skip=name in after_skip):
                results[name] = "skipped"
            elif all(needed in results for needed in needs[name]):
                results[name] = "success"
        except Untranslatable as error:
            doubts[name] = error
    return doubts


def _import_run(run: _Run, followers: list[_Run]) -> None:
    collector = run.collector
    entries, warnings = len(collector.entries), len(collector.warnings)
    try:
        if _get_needs(run.job) or any(
            run.results.get(follower.id) != "skipped" for follower in followers
        ):
            raise Untranslatable("`needs` ties it to another job of the workflow")
        comments = [_describe_dropped(follower.id, follower.job) for follower in followers]
        _add_jobs(run, [(label, call.with_comments(*comments)) for label, call in _find_calls(run)])
    except Untranslatable as error:
        # The steps move together or not at all, because the workflow is disabled as a whole.
        del collector.entries[entries:], collector.warnings[warnings:]
        _add_monitor(run, error)


def _describe_dropped(label: str, skipped: Mapping[str, Any]) -> str:
    """Return a note if a skipped step or job would have run after a failure."""
    handles_failure = re.search(r"failure|\.result", str(skipped.get("if")))
    return f"'{label}' is dropped; Tocsin alerts on failures" if handles_failure else ""


def _find_calls(run: _Run) -> list[tuple[str, HttpCall]]:
    """Return the label and request of each step; raise ``Untranslatable`` if it does other work."""
    for field in _BEYOND_A_REQUEST:
        if run.job.get(field):
            raise Untranslatable(f"it has `{field}`")
    around = {"workflow": run.workflow, "job": run.job}
    calls, comments = [], [describe_unknown_fields(around, known_fields.GITHUB_JOB)]
    for number, step in enumerate(get_mappings(run.job, "steps"), 1):
        label = str(step.get("name") or f"step {number}")
        if not is_condition_true(step.get("if"), run.lookup):
            comments.append(_describe_dropped(label, step))
            continue
        unknown = describe_unknown_fields(step, known_fields.GITHUB_STEP)
        if call := _convert_step(run, step, label):
            calls.append((label, call.with_comments(unknown)))
        else:
            comments.append(unknown)
    if not calls:
        raise Untranslatable("it makes no request")
    return [(label, call.with_comments(*comments)) for label, call in calls]


def _convert_step(run: _Run, step: Mapping[str, Any], label: str) -> HttpCall | None:
    """Return a step's request, or ``None`` if it is known to do no work."""
    if action := get_text(step, "uses"):
        if not action.startswith("actions/checkout@"):
            raise Untranslatable(f"it uses {action}")
        return None
    if "run" not in step:
        unknown = ", ".join(list_unknown_fields(step, known_fields.GITHUB_STEP[""].split()))
        instead = f" (it has {unknown})" if unknown else ""
        raise Untranslatable(f"'{label}' has neither `run` nor `uses`{instead}")
    environment: dict[str, str] = {}
    lookup = partial(run.lookup, environment=environment)
    shell, limits = "", []
    for level in (run.workflow, run.job, step):
        defaults = get_mapping(get_mapping(level, "defaults"), "run")
        shell = get_text(level, "shell") or get_text(defaults, "shell") or shell
        limits.append(get_integer(level, "timeout-minutes", 0))
        environment |= {
            name: expand_expressions(value, lookup)
            for name, value in get_text_mapping(level, "env").items()
        }
    if shell not in _SHELL_OPTIONS or (not shell and "windows" in str(run.job.get("runs-on"))):
        raise Untranslatable(f"its shell is {shell or 'PowerShell'}")
    script = expand_expressions(get_text(step, "run"), lookup)
    variables = _RUN_FILES | environment | dict(run.collector.options.variables)
    call = parse_script_call(
        script,
        variables,
        shell_options=_SHELL_OPTIONS[shell],
        keeps_files=not _HOSTED_RUNNER.fullmatch(str(run.job.get("runs-on"))),
    )
    if call is None and not is_only_logging(script):
        raise Untranslatable(f"'{label}' runs something other than curl or wget")
    return call and call.with_time_limit(f"{min(filter(None, limits), default=0)}m")


def _add_jobs(run: _Run, calls: list[tuple[str, HttpCall]]) -> None:
    concurrency = run.job.get("concurrency") or run.workflow.get("concurrency")
    cancels = isinstance(concurrency, dict) and concurrency.get("cancel-in-progress") is True
    previous = ""
    with naming_all_missing([call.target for _, call in calls]):
        for label, call in calls:
            if concurrency:
                call = replace(call, overlap="replace" if cancels else "queue")  # noqa: PLW2901
            comments, fields = call.to_job(run.schedule)
            run.collector.add_job(
                f"{run.location}: {label}",
                name_from_url(call.target["url"]) or label,
                *comments,
                run.schedule_comment,
                "a secret is part of the URL; it is percent-encoded there"
                if "secrets." in call.target["url"]
                else "",
                pause_reason=previous
                and f"it started only after '{previous}' had ended; give it a later schedule",
                **fields,
            )
            previous = label


def _add_monitor(run: _Run, reason: Untranslatable, *comments: str) -> None:
    is_step = "steps" in run.job and "strategy" not in run.job
    status = "job.status" if is_step else f"needs.{run.id}.result"
    condition = f"if: always() && github.event.schedule == '{run.schedule['cron']}'"
    url = f"${{{{ secrets.TOCSIN_PING_URL }}}}/{NAME_MARKER}"
    result = f"${{{{ {status} == 'success' && '0' || '1' }}}}"
    command = f'run: curl -fsS -m 10 --retry 7 --retry-connrefused "{url}/{result}"'
    if is_step:
        paste = [
            f"add this as the last step of {run.id}:",
            f"- {condition}",
            "  shell: bash",
            f"  {command}",
        ]
    else:
        paste = [
            "add this job to the workflow:",
            f"report-{NAME_MARKER}:",
            *(f"  {line}" for line in (f"needs: {run.id}", condition, "runs-on: ubuntu-latest")),
            "  steps:",
            f"    - {command}",
        ]
    words = re.findall(r"\w+", str(run.workflow.get("name") or ""))[:4]
    run.collector.add_monitor(
        run.location,
        " ".join([*words, run.id]),
        explain_monitor_fallback(reason),
        *comments,
        run.schedule_comment,
        "it stays at GitHub; " + "\n    ".join(paste),
        _PING_ADVICE,
        "`grace` must cover GitHub's delay and the run itself",
        schedule=run.schedule,
        grace=GRACE,
    )
