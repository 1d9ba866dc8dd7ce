"""Reclassification of reports by a monitor's method, exit code, keywords, duration and numbers."""

from msgspec.structs import replace

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.duration import format_duration
from tocsin.domain.executions.keyword_matching import find_keyword
from tocsin.domain.executions.keywords import describe_mismatch
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Monitor, MonitorSpec, UnmatchedPolicy
from tocsin.domain.monitors.state import NO_RESULTS, Report, ReportStatus, SkipReason
from tocsin.domain.numbers.history import Measurement, find_day
from tocsin.domain.numbers.rules import NumberRules, parse_bound

_NO_OUTPUT = "the report had no output; a host watcher, for example, sends none for a success"
_SHOW_OUTPUT = (
    "tocsin exec does not see what goes to a terminal, a pipe or a file without 2>&1, and sends "
    "nothing with --no-output. Print the number or keyword on standard error, or to a log file."
)


def classify_report(spec: MonitorSpec, report: Report) -> Report:
    """Return a ping with its status adjusted by the monitor's method, exit code and keywords."""
    if spec.post_only and report.method != "POST":
        return _mark_ignored(report, f"sent by {report.method}, and only POST counts")
    code = report.exit_status
    has_failed = report.status is ReportStatus.FAILED or report.guarded
    if code and code in spec.success_codes and has_failed:
        report = replace(report, status=ReportStatus.SUCCEEDED, error=None, guarded=False)
    if report.guarded and spec.accept_status_1:
        reason = SkipReason.NOTHING_TO_DO
        return replace(report, status=ReportStatus.SKIPPED, skip_reason=reason, guarded=False)
    return _classify_by_keywords(spec, report) if spec.has_keyword_filters else report


def excuse_unseen_output(spec: MonitorSpec, report: Report) -> Report:
    """Turn a success into an unknown result if it can be judged only by output that it lacks.

    What the rest of the output or the duration proves to be a failure stays one.
    """
    if report.status is not ReportStatus.SUCCEEDED:
        return report
    body, missing = report.body or b"", []
    if spec.has_keyword_filters:
        if find_keyword(spec.failure_keywords, body):
            return report
        is_needed = spec.unmatched_policy is UnmatchedPolicy.FAIL
        if is_needed and not find_keyword(spec.success_keywords, body):
            missing.append("a success keyword")
    if (rules := spec.number_rules) is not None:
        readings = rules.read(body, report.duration)
        unseen = [name for name in rules.scanned if readings.last[name] is None]
        seen = tuple(text for text in rules.expect if parse_bound(text).name not in unseen)
        if NumberRules(expect=seen).find_error(readings):
            return report
        missing += unseen
    if not missing:
        return report
    error = f"its output was not seen, so {', '.join(missing)} could not be checked"
    return replace(report, status=ReportStatus.ENDED, error=error, hint=_SHOW_OUTPUT, manual=False)


def check_duration(spec: MonitorSpec, report: Report, duration: Millis | None) -> Report:
    """Turn a success into a failure if the run is known to be shorter than ``shortest_run``."""
    minimum = spec.shortest_run
    if minimum is None or duration is None or duration >= minimum:
        return report
    if report.status is ReportStatus.FAILED:
        return report
    took = format_duration(duration)
    return _mark_failed(report, f"the run took {took}; the minimum is {format_duration(minimum)}")


def check_numbers(
    monitor: Monitor, report: Report, duration: Millis | None
) -> tuple[Report, Measurement | None]:
    """Read the numbers of a success, and turn it into a failure if they break a bound."""
    if report.status is ReportStatus.FAILED or (rules := monitor.spec.number_rules) is None:
        return report, None
    readings, at = rules.read(report.body or b"", duration), report.happened_at
    error = rules.find_error(readings, "" if report.body else _NO_OUTPUT)
    measurement = Measurement(
        kind=SubjectKind.MONITOR,
        subject_id=monitor.id,
        rules=rules,
        readings=readings.last,
        at=at,
        day=find_day(monitor.spec.schedule, at - (duration or 0)),
        succeeded=error is None,
        is_regular=not report.manual,
    )
    return report if error is None else _mark_failed(report, error), measurement


def _classify_by_keywords(spec: MonitorSpec, report: Report) -> Report:
    """Reclassify a report by keywords in its body. An explicit failure stays a failure."""
    states_no_result = report.status in NO_RESULTS and not report.has_unknown_word
    if report.status is ReportStatus.FAILED or report.will_retry or states_no_result:
        return report
    body = report.body or b""
    if keyword := find_keyword(spec.failure_keywords, body):
        return _mark_failed(report, describe_mismatch("output", keyword))
    if report.status is not ReportStatus.SUCCEEDED or find_keyword(spec.success_keywords, body):
        return report
    if report.exit_status is None and find_keyword(spec.start_keywords, body):
        return replace(report, status=ReportStatus.STARTED)
    reason = describe_mismatch("output", None)
    if spec.unmatched_policy is UnmatchedPolicy.IGNORE:
        return _mark_ignored(report, reason)
    return _mark_failed(report, reason) if spec.unmatched_policy is UnmatchedPolicy.FAIL else report


def _mark_failed(report: Report, reason: str) -> Report:
    return replace(report, status=ReportStatus.FAILED, error=reason)


def _mark_ignored(report: Report, reason: str) -> Report:
    return replace(report, status=ReportStatus.LOG, ignored=True, error=f"ignored: {reason}")
