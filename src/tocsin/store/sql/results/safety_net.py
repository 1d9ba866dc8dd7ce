"""What finished runs mean for the safety net. An ordinary success runs no statement here."""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace

from tocsin.domain.alerts.announcements.second_chance import follows_alert
from tocsin.domain.alerts.detection.failure_share import share_signal
from tocsin.domain.alerts.detection.job_deadlines import GRACE
from tocsin.domain.alerts.detection.safety_net import proof_signal
from tocsin.domain.alerts.incident import AlertType, Closing, SubjectKind
from tocsin.domain.alerts.kinds import ALERT_KINDS
from tocsin.domain.alerts.policy.rules import Rule
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.alerts.subjects import as_subject
from tocsin.domain.executions.finished_runs import Outcomes
from tocsin.domain.executions.model import Execution, State
from tocsin.store.sql.alerts.job_activity import load_down_subjects
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.signals import add_signals, find_alerting_subjects
from tocsin.store.sql.alerts.unproven_jobs import list_failed_runs
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.deadlines import request_checks
from tocsin.store.sql.jobs.streaming import load_jobs

_COUNTED = frozenset(name for name, kind in ALERT_KINDS.items() if kind.counts_runs)


def update_safety_net(tx: Transaction, ended: Outcomes, tolerant: Collection[str]) -> None:
    """Have jobs without proof checked, and signal the skips that are proof.

    ``tolerant`` has the ids of the jobs whose failures may open no incident.
    """
    unproven = list(ended.unproven)
    if tolerant:
        failed = (run for run in ended.results if run.state is State.FAILED)
        unproven += (run for run in failed if run.job_id in tolerant)
    if unproven:
        at = max(run.finished_at or 0 for run in unproven) + GRACE
        request_checks(tx.conn, [run.job_id for run in unproven], at)
    end_warnings(tx, ended.chosen)


def end_warnings(tx: Transaction, skips: Sequence[Execution]) -> None:
    """End the warnings about missing proof of the jobs of runs that were skipped on purpose."""
    ends = {run.job_id: run.finished_at or 0 for run in skips}
    down = sorted(find_alerting_subjects(tx.conn, ends))
    add_signals(
        tx, [proof_signal(SubjectKind.JOB, key, ends[key], Closing.ACCEPTED) for key in down]
    )


def find_tolerant_jobs(tx: Transaction, runs: Sequence[Execution]) -> dict[str, Rule | None]:
    """Find the jobs whose failed or missed ones of these runs may go unannounced.

    The value is the rule that tolerates them, or ``None`` if only a second chance does.
    """
    ids = {run.job_id for run in runs if run.state is not State.SUCCEEDED}
    policies, found = StoredPolicies(tx.conn, tx.cache.policies), dict[str, Rule | None]()
    for job in load_jobs(tx.conn, tx.cache, ids).values():
        policy = policies.get(job.namespace)
        rule = policy.rule_for(as_subject(job)) if policy and policy.may_ignore_failures else None
        if rule and rule.may_ignore_failures:
            found[job.id] = rule
        elif job.spec.has_next_chance:
            found[job.id] = None
    return found


def insert_shares(
    tx: Transaction, signals: Sequence[Signal], tolerant: Collection[str]
) -> list[Signal]:
    """Return the signals of results, together with those of their jobs' shares of failures.

    A share directly follows its failure, as if each result had its own transaction. Behind a later
    recovery, it would open a warning about the failures of the incident that has just closed.
    """
    failures = Counter(signal.id for signal in signals if signal.trouble in _COUNTED)
    results = {
        job_id: list_failed_runs(tx.conn, job_id) for job_id in failures if job_id in tolerant
    }
    counts = {job_id: sum(failed) - failures[job_id] for job_id, failed in results.items()}
    found = []
    for signal in signals:
        found.append(signal)
        if signal.trouble in _COUNTED and signal.id in counts:
            counts[signal.id] += 1
            share = share_signal(signal, max(1, counts[signal.id]))
            found.append(replace(share, follows_alert=follows_alert(results[signal.id])))
    last = {signal.id: signal for signal in signals}
    for subject in load_down_subjects(tx.conn, last.keys() - failures.keys()):
        if subject.trouble is AlertType.DEGRADED:
            success = replace(last[subject.id], sign=SignalKind.UP)
            found.append(share_signal(success, sum(list_failed_runs(tx.conn, subject.id))))
    return found
