"""What finished runs mean for the safety net. An ordinary success runs no statement here."""

from collections.abc import Sequence
from dataclasses import replace

from tocsin.domain.alerts.incident import AlertType, Closing, SubjectKind
from tocsin.domain.alerts.job_deadlines import GRACE
from tocsin.domain.alerts.rules_and_silences import Rule
from tocsin.domain.alerts.safety_net import find_share_limit, proof_signal, share_signal
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.alerts.subjects import as_subject
from tocsin.domain.executions.finished_runs import Outcomes
from tocsin.domain.executions.model import Execution, State
from tocsin.store.sql.alerts.job_activity import load_down_subjects
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.signals import add_signals, find_alerting_subjects
from tocsin.store.sql.alerts.unproven_jobs import count_failed_runs
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.deadlines import request_checks
from tocsin.store.sql.jobs.streaming import load_jobs


def update_safety_net(tx: Transaction, ended: Outcomes, signals: Sequence[Signal]) -> None:
    """Have jobs without proof checked, and signal shares of failures and skips that are proof.

    ``signals`` are those of the results in ``ended``.
    """
    unproven = list(ended.unproven)
    if signals:
        failed = [run for run in ended.results if run.state is State.FAILED]
        rules = _find_tolerant_rules(tx, failed)
        unproven += [run for run in failed if run.job_id in rules]
        _signal_shares(tx, signals, rules)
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


def _find_tolerant_rules(tx: Transaction, failures: Sequence[Execution]) -> dict[str, Rule]:
    """Return, by job id, the rules under which these failures may open no incident."""
    stored = StoredPolicies(tx.conn, tx.cache.policies)
    policies = {
        namespace: policy
        for namespace in {run.namespace for run in failures}
        if (policy := stored.get(namespace)) and policy.may_ignore_failures
    }
    ids = {run.job_id for run in failures if run.namespace in policies}
    rules = {
        job.id: policies[job.namespace].rule_for(as_subject(job))
        for job in load_jobs(tx.conn, tx.cache, ids).values()
        if job.namespace in policies
    }
    return {job_id: rule for job_id, rule in rules.items() if rule.may_ignore_failures}


def _signal_shares(tx: Transaction, signals: Sequence[Signal], rules: dict[str, Rule]) -> None:
    last = {signal.id: signal for signal in signals}
    failures = {signal.id: signal for signal in signals if signal.trouble is AlertType.FAILED}
    results = [
        failures[job_id]
        for job_id, rule in sorted(rules.items())
        if job_id in failures and find_share_limit(rule.failed_percent, rule.failures) is not None
    ]
    results += [
        replace(last[subject.id], sign=SignalKind.UP)
        for subject in load_down_subjects(tx.conn, last.keys() - failures.keys())
        if subject.trouble is AlertType.DEGRADED
    ]
    add_signals(tx, [share_signal(last, count_failed_runs(tx.conn, last.id)) for last in results])
