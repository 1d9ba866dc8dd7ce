"""Detail views of jobs and executions."""

import json
from contextlib import suppress
from datetime import tzinfo

from rich.text import Text

from tocsin.cli.common.number_options import add_number_rows
from tocsin.cli.common.times import (
    format_elapsed,
    format_in_zone,
    format_relative_time,
    load_zone,
    now_ms,
)
from tocsin.cli.display.condition import add_condition_rows, format_heading, read_condition
from tocsin.cli.display.output import (
    DetailView,
    Item,
    build_attempts_table,
    console,
    format_outcome,
    format_schedule,
    format_state,
    format_target,
    format_timestamp,
    print_json,
    single_line,
)
from tocsin.cli.jobs.parents import add_parent_rows, add_wait_rows
from tocsin.cli.jobs.periods import format_undone
from tocsin.cli.jobs.policies import add_policy_rows
from tocsin.cli.runners.results import is_command_result, print_command_result
from tocsin.domain.instant import Millis
from tocsin.domain.restart_advice import without_advice

_MAX_BODY = 2_000
_OUTPUT_LINES = 10
_VALUES = {"params": "Parameters", "inherited": "Inherited", "outputs": "Outputs"}
_SHOWN_LINES = 10
_HOLDS = (("Resumes", "paused_until"), ("Skips", "skipped_fire_at"))


def print_confirmation(verb: str, job: Item, *, as_json: bool) -> None:
    """Print that a job was created or changed, with its next fire time."""
    if as_json:
        print_json(job)
        return
    line = Text(f"{verb} ", style="green").append(str(job.get("name")), style="bold")
    if description := job.get("schedule", {}).get("description"):
        line.append(f"  {description}", style="")
    out = console()
    out.print(line, soft_wrap=True)
    for label, field in (*_HOLDS, ("Next run", "next_fire_at")):
        if at := job.get(field):
            out.print(f"{label.lower()} {format_timestamp(at, now_ms())}", soft_wrap=True)
    if warning := job.get("warning"):
        out.print(Text(f"warning: {warning}", style="yellow"), soft_wrap=True)
    target = job.get("target") or {}
    if target.get("redirects") and (method := target.get("method")) not in {"GET", "HEAD"}:
        out.print(
            f"Redirects are followed: after 303, and a POST after 301 and 302 too, this {method} "
            "goes on as GET, without its body.",
            style="yellow",
            soft_wrap=True,
        )


def print_job(job: Item) -> None:
    """Print a job with its policies."""
    now = now_ms()
    out = console()
    name, status = str(job.get("name")), format_state(str(job.get("status")))
    table = DetailView()
    if condition := read_condition(job):
        out.print(format_heading(name, condition, now), soft_wrap=True)
        add_condition_rows(table, job, condition, now)
        if job["status"] not in {"active", "paused"}:
            table.add("Status", status)
    else:
        out.print(Text(name, style="bold").append("  ").append_text(status))
    if description := job.get("description"):
        out.print(description, markup=False)
    out.print()
    table.add_pause(job, now)
    schedule = job.get("schedule") or {}
    table.add("Schedule", schedule.get("description") or format_schedule(schedule))
    schedule = job.get("inherited_schedule") or schedule
    if not schedule.get("on_demand"):
        table.add("", Text(_format_schedule_details(schedule), style="dim"))
    for label, field in _HOLDS:
        if at := job.get(field):
            table.add(label, format_timestamp(at, now))
    for line in _format_next_fire(job, now):
        table.add(*line)
    add_parent_rows(table, job)
    unused = () if job.get("after") else ("same_runner",)
    target = job.get("target") or {}
    _add_target_rows(table, {name: target[name] for name in target if name not in unused})
    for index, (name, declared) in enumerate((job.get("params") or {}).items()):
        table.add("" if index else "Parameters", Text(_format_parameter(name, declared)))
    if warning := job.get("warning"):
        table.add("Warning", Text(warning, style="yellow"))
    add_policy_rows(table, job)
    add_number_rows(table, job)
    if outputs := job.get("outputs"):
        table.add("Outputs", ", ".join(outputs))
    work = job.get("work") or {}
    if job.get("track") or work.get("track") == "every":
        table.add("Tracks", "the latest period" if job.get("track") == "latest" else "every period")
    if count := work.get("undone"):
        table.add("Undone", format_undone(count, job["name"]))
    kept = (("retention", "runs"), ("success_retention", "successes"))
    if retention := [f"{what} {job[field]}" for field, what in kept if job.get(field)]:
        table.add("Retention", ", ".join(retention))
    if runner := job.get("managed_by"):
        table.add(
            "Removed from" if job["status"] == "retired" else "Defined in",
            f"the file of the runner {runner}",
        )
    if owner := job.get("owner"):
        table.add("Owner", single_line(owner))
    table.add_links(job)
    if channels := job.get("notify_output"):
        table.add("Output to", ", ".join(channels))
    if tags := job.get("tags"):
        table.add("Tags", ", ".join(tags))
    if metadata := job.get("metadata"):
        table.add("Metadata", Text(json.dumps(metadata, ensure_ascii=False)))
    if last := job.get("last_execution"):
        when = last.get("finished_at") or last.get("fire_time")
        text = format_outcome(last, now)
        table.add(
            "Last",
            text.append(f"  {format_relative_time(when, now)}").append(
                f"  {last.get('id', '')}", style="dim"
            ),
        )
    table.add_identity(job, now)
    table.print()


def print_result(execution: Item, zone: tzinfo | None) -> None:
    """Print how a run has ended, its output and its id."""
    out, latest = console(), execution.get("latest_attempt") or {}
    heading = _format_run_heading(execution, now_ms())
    if (duration_ms := execution.get("duration_ms")) is not None:
        heading.append(f"  in {format_elapsed(duration_ms)}", style="dim")
    if (host := latest.get("host")) and not execution.get("http_status"):
        heading.append(f" on {single_line(host)}", style="dim")
    out.print(heading, soft_wrap=True)
    if period := execution.get("original_fire_time"):
        out.print(f"for {format_in_zone(period, zone)}")
    has_failed = execution.get("state") != "succeeded"
    if has_failed and (cause := execution.get("error") or execution.get("reason_text")):
        advice = cause.removeprefix(without_advice(cause))
        out.print(Text(latest.get("cause") or cause, style="red") + advice, soft_wrap=True)
    if warning := latest.get("warning"):
        out.print(Text(f"warning: {warning}", style="yellow"), soft_wrap=True)
    _print_output(execution)
    details = (execution.get("attempts") or [{}])[-1].get("details", {})
    if "runners" in details and is_command_result(details):
        print_command_result(details)
    for name, value in execution.get("outputs", {}).items():
        out.print(Text("output ").append_text(_format_value(name, value)), soft_wrap=True)
    out.print(Text(f"\ntocsin runs show {execution['id']}", style="dim"), soft_wrap=True)


def _format_run_heading(execution: Item, now: Millis) -> Text:
    name = Text(str(execution.get("job_name")), style="bold")
    return Text.assemble(name, "  ", format_outcome(execution, now))


def print_execution(execution: Item, zone: tzinfo | None = None) -> None:
    """Print an execution with its attempts, and its period in the ``zone`` of its job."""
    now = now_ms()
    out = console()
    out.print(_format_run_heading(execution, now))
    out.print()
    table = DetailView()
    table.add("Id", str(execution.get("id")))
    table.add("Job", str(execution.get("job_id")))
    period = execution.get("original_fire_time")
    label = "Period" if period else "Scheduled"
    table.add(label, format_timestamp(period or execution.get("fire_time"), now, zone))
    if period:
        table.add("Requested", format_timestamp(execution.get("fire_time"), now))
    if execution.get("due") != execution.get("fire_time"):
        table.add("Due", format_timestamp(execution.get("due"), now))
    if execution.get("outage") and execution.get("state") != "skipped":
        table.add("Late", execution["outage"])
    trigger = {
        "schedule": "its schedule",
        "manual": "a request",
        "retry": "a request to retry",
        "backfill": "a repair" if execution.get("repair") else "a backfill",
    }
    trigger_name = str(execution.get("trigger"))
    failed = execution.get("handles") if trigger_name == "manual" else None
    cause = f"the failed run {failed}" if failed else trigger.get(trigger_name, trigger_name)
    table.add("Triggered by", cause)
    if starter := execution.get("started_by"):
        kind = {"key": "the key ", "hook": "its "}.get(starter["type"], "")
        table.add("Started by", Text(single_line(kind + starter["name"])))
    if execution.get("has_body"):
        table.add("Body", "given with the trigger, in place of the job's")
    if runners := execution.get("runners"):
        table.add("Only on", Text(", ".join(runners)))
    if runners := execution.get("bound_runners"):
        table.add("Bound to", Text(f"{', '.join(runners)}, where the run before it ran"))
    if runners := execution.get("done_runners"):
        table.add("Left out", Text(f"{', '.join(runners)}, where it had succeeded"))
    if since := execution.get("since"):
        table.add("Window from", format_timestamp(since, now))
    for field, label in _VALUES.items():
        for index, (name, value) in enumerate(execution.get(field, {}).items()):
            table.add("" if index else label, _format_value(name, value))
    if of := execution.get("retry_of"):
        table.add("Retry of", str(of))
    if reason := execution.get("reason"):
        table.add("Reason", execution.get("reason_text") or reason)
    add_wait_rows(table, execution, now)
    if wait := execution.get("pool_wait"):
        table.add("Waiting for", Text(f"the pool {wait['pool']}: {wait['description']}"))
        entered = format_relative_time(wait["since"], now)
        table.add("", f"number {wait['position']} in the queue, which it entered {entered}")
    if until := execution.get("skipped_until"):
        count = execution.get("skipped_count")
        table.add("Stands for", f"{count} runs up to {format_in_zone(until, None)}")
    latest = execution.get("latest_attempt") or {}
    if host := latest.get("host"):
        table.add("Host", single_line(host))
    if at := execution.get("started_at"):
        table.add(
            "Started",
            f"{format_timestamp(at, now)}, {format_elapsed(execution.get('lateness_ms'))} late",
        )
    if attempt := execution.get("open_attempt"):
        _add_open_attempt_rows(table, attempt, now)
    if at := execution.get("finished_at"):
        table.add("Ended", format_timestamp(at, now))
    if (duration_ms := execution.get("duration_ms")) is not None:
        table.add("Took", format_elapsed(duration_ms))
    if error := latest.get("cause") or execution.get("error"):
        table.add("Error", Text(str(error), style="red"))
    if warning := latest.get("warning"):
        table.add("Warning", Text(warning, style="yellow"))
    handler = execution.get("handler") or {}
    if reason := handler.get("reason_text"):
        table.add("On failure", Text(f"the handler did not start: {reason}", style="yellow"))
    if run_id := handler.get("execution_id"):
        table.add("" if reason else "On failure", f"run {run_id}")
    table.print()
    _print_output(execution)
    attempts = execution.get("attempts") or []
    if attempts:
        out.print()
        build_attempts_table(attempts).print()
        for attempt in attempts:
            _print_redirects(attempt)
        details = attempts[-1].get("details", {})
        if is_command_result(details):
            print_command_result(details)
            details = {name: details[name] for name in details.keys() & {"late_result", "numbers"}}
        if "outputs" in execution:
            details = {name: value for name, value in details.items() if name != "outputs"}
        for name, value in details.items():
            out.print(Text(f"\n{_format_field_label(name)}:", style="bold"))
            out.print(Text(_format_field_value(value).rstrip()), soft_wrap=True)
    current = (execution.get("open_attempt") or {}).get("details", {})
    current = {"worker": "", **current}  # A rolling run has its hosts before one has taken it.
    if "runners" in current and is_command_result(current):
        print_command_result(current)


def _format_value(name: str, value: str) -> Text:
    """Show a run's value. Of an output with several lines, show the first ones, and the count."""
    first, *others = lines = value.split("\n")
    if not others:
        return Text(single_line(f"{name}={first}"))
    shown = "".join(f"\n  {single_line(line)}" for line in lines[:_SHOWN_LINES])
    more = "\n  … (--json has all)" if lines[_SHOWN_LINES:] else ""
    return Text(f"{name} has {len(lines):,} lines:{shown}{more}")


def _add_open_attempt_rows(table: DetailView, attempt: Item, now: Millis) -> None:
    state = f"waiting for {attempt['waits_for']}" if attempt.get("waits_for") else attempt["phase"]
    if worker := attempt.get("details", {}).get("worker"):
        state += f" on {worker}"
    table.add(f"Attempt {attempt['number']}", Text(state))
    table.add("Since", format_timestamp(attempt["started_at"], now))
    if at := attempt.get("heartbeat_at"):
        table.add("Last report", format_timestamp(at, now))
        if attempt.get("silent"):
            table.add("", Text("overdue; the work may still be running", style="yellow"))
    if at := attempt.get("deadline_at"):
        table.add("Deadline", format_timestamp(at, now))


def _print_redirects(attempt: Item) -> None:
    steps = attempt.get("steps") or []
    if not steps:
        return
    out = console()
    out.print(f"\nAttempt {attempt.get('number')} was redirected:", style="bold")
    for step in steps:
        response = step.get("status") or "no response"
        out.print(Text(f"{step.get('method')} {step.get('url')}  {response}"), soft_wrap=True)


def _print_output(execution: Item) -> None:
    """Print the start of the last response, or the last lines of the output."""
    excerpt = execution.get("output_excerpt") or {}
    if excerpt.get("is_end"):
        title = "End of the output"
        text = "\n".join(excerpt["text"].rstrip().split("\n")[-_OUTPUT_LINES:])
    else:
        response = (execution.get("attempts") or [{}])[-1].get("response") or {}
        title = "Last response (its beginning)" if response.get("truncated") else "Last response"
        text = str(response.get("excerpt") or "")
    if text.strip():
        console().print(f"\n{title}:", style="bold")
        console().print(Text(text), soft_wrap=True)


def _format_schedule_details(schedule: Item) -> str:
    parts = [format_schedule(schedule)]
    for name, word in (("anchor", "from"), ("starts_at", "starts"), ("ends_at", "ends")):
        if value := schedule.get(name):
            parts.append(f"{word} {format_in_zone(value, None)}")
    if schedule.get("jitter") not in (None, "0s"):
        parts.append(f"jitter {schedule['jitter']}")
    return ", ".join(parts)


def _format_parameter(name: str, declared: Item) -> str:
    parts = [f"{name}={declared['default']}" if "default" in declared else name]
    if "inherit" in declared:
        parts.append("inherited" if declared["inherit"] else "not inherited")
    if not ("default" in declared or declared.get("inherit")):
        parts[0] += " (required)"
    parts += [f"{field} {declared[field]}" for field in ("pattern", "path") if field in declared]
    parts += [f"one of {' | '.join(declared['choices'])}"] if "choices" in declared else []
    return single_line(", ".join(filter(None, [*parts, declared.get("description")])))


def _format_next_fire(job: Item, now: Millis) -> list[tuple[str, str | Text]]:
    at = job.get("next_fire_at")
    if at is None:
        return [("Next run", Text("none", style="dim"))]
    lines: list[tuple[str, str | Text]] = [("Next run", format_timestamp(at, now))]
    zone = (job.get("schedule") or {}).get("timezone")
    with suppress(ValueError):  # a zone that this machine does not know
        if zone and (own := format_in_zone(at, load_zone(zone))) != format_in_zone(at, None):
            lines.append(("", Text(own, style="dim")))
    return lines


def _add_target_rows(table: DetailView, target: Item) -> None:
    """Add rows that describe a job's target, such as its URL and headers, to a detail view."""
    table.add("Target", Text(format_target(target)))
    summarized = {"url", "method", "redirects"} if "url" in target else list(target)[:1]
    for name, value in target.items():
        match name, value:
            case "headers", dict():
                for header in value.items():
                    table.add("", Text("{}: {}".format(*header)))
            case "auth", {"type": kind}:
                user = f"{value.get('username')} / {value.get('password')}"
                table.add("Auth", Text(f"{kind}: {value.get('token') or user}"))
            case "signing", {"secret": secret}:
                table.add("Signed with", Text(f"the secret {secret}"))
            case "deferred", {"deadline": deadline}:
                table.add("Deferred", f"202 means running; the result is due within {deadline}")
                if timeout := value.get("heartbeat_timeout"):
                    table.add("", f"heartbeat timeout {timeout}, then {value.get('on_silence')}")
            case "runner" | "exit_codes", list():
                table.add(_format_field_label(name), ", ".join(map(str, value)))
            case "success_keywords" | "failure_keywords", list():
                table.add(_format_field_label(name), Text(", ".join(map(repr, value))))
            case "all_runners", bool():
                table.add("Runs on", "every matching runner" if value else "one matching runner")
            case "at_once", int():
                table.add("", f"{value} at a time by name, until one fails")
            case "same_runner", bool():
                table.add("Same runner", "yes, as the run before it" if value else "no")
            case "timeout", _ if "url" in target:
                limit = f"up to {target['redirects']}" if target.get("redirects") else "no"
                table.add("Timeout", f"{value} per attempt, {limit} redirects")
            case _ if name not in summarized and value is not None:
                text = (
                    json.dumps(value, ensure_ascii=False)
                    if name == "body"
                    else _format_field_value(value)
                )
                if len(text) > _MAX_BODY:
                    text = f"{text[:_MAX_BODY]}… ({len(text)} characters; --json shows all)"
                table.add(
                    "Body" if name.startswith("body") else _format_field_label(name), Text(text)
                )


def _format_field_label(field: str) -> str:
    return field.replace("_", " ").capitalize()


def _format_field_value(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
