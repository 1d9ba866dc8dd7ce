"""Checks of the database."""

import os
from dataclasses import replace
from pathlib import Path

from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.errors import NoTables, OtherSchema, SchemaMismatch, StoreError, StoreLocked
from tocsin.node import databases
from tocsin.store.sqlite import find_damage

NOT_CREATED = "not created yet; the first start does that"

SCAN_TIMEOUT = 15.0
"""Seconds for reading a SQLite file, which leaves time for the trial write."""


def check_database(database: str) -> CheckResult:
    """Check that the database is suitable, intact and writable; skipped if it does not exist."""
    path = databases.sqlite_path(database)
    if path is not None and not os.path.exists(path):  # noqa: PTH110  # `Path.exists` may raise
        folder = Path(path).absolute().parent
        problem = f"{path} cannot be created, because {folder} is missing or not writable"
        remedy = "create the folder for the user that runs Tocsin, or correct TOCSIN_DATABASE"
        finding = Finding(code="unreachable", problem=problem, remedy=remedy)
        findings = [] if os.access(folder, os.W_OK) else [finding]
        return CheckResult(findings=findings, skipped=True, detail=f"{path} is {NOT_CREATED}")
    findings = []
    try:
        findings += databases.check_database(database)
        databases.check_schema(database)
        result = _check_file(database, path) if path else CheckResult(detail="PostgreSQL")
    except SchemaMismatch as error:
        if isinstance(error, NoTables):
            return CheckResult(findings=findings, skipped=True, detail=f"tables are {NOT_CREATED}")
        problem, _, remedy = str(error).partition("; ")
        if isinstance(error, OtherSchema):
            return CheckResult(findings=findings, skipped=True, detail=problem)
        if all(finding.problem != problem for finding in findings):
            findings.append(Finding(code="schema", problem=problem, remedy=remedy))
    except StoreError as error:
        remedy = "check TOCSIN_DATABASE, and that this user can reach and read the database"
        findings.append(Finding(code="unreachable", problem=str(error), remedy=remedy))
    else:
        if any(finding.code == "search_path" for finding in findings):
            return CheckResult(findings=findings, skipped=True)  # Only some sessions are affected.
        # A write could spread the damage.
        return replace(result, findings=[*findings, *(result.findings or _check_write(database))])
    return CheckResult(findings=findings, skipped=True)


def _check_file(database: str, path: str) -> CheckResult:
    try:
        damage = find_damage(path, SCAN_TIMEOUT)
    except TimeoutError:
        detail = (
            f"only part of {path} could be checked in {SCAN_TIMEOUT:g} s; "
            "`tocsin database backup` verifies all its data"
        )
        return CheckResult(skipped=True, detail=detail)
    if damage is None:
        return CheckResult(detail=path)
    remedy = (
        "check the disk; the node replaces its copy when the copies are next compared"
        if databases.is_replica(database)
        else "check the disk, and restore a backup or save the rest with: sqlite3 FILE .recover"
    )
    problem = f"the file {path} is damaged ({damage})"
    return CheckResult(findings=[Finding(code="damaged", problem=problem, remedy=remedy)])


def _check_write(database: str) -> list[Finding]:
    if databases.is_replica(database):  # Only the replicated log may write to a copy.
        return []
    try:
        databases.try_write(database)
    except StoreError as error:
        reason, _, remedy = str(error).partition("; ")
        problem = f"a trial write failed: {reason}"
        remedy = remedy or "end any blocker, and check the database's log"
        return [Finding(code="unwritable", problem=problem, remedy=remedy)]
    return []


def exists(database: str) -> bool:
    """Whether there is a database to examine, though its schema may be outdated or locked."""
    try:
        databases.check_schema(database)
    except StoreError as error:
        return isinstance(error, SchemaMismatch | StoreLocked)
    return True


def check_locks(database: str) -> CheckResult:
    """List the transactions that would hold up a migration."""
    return CheckResult(findings=databases.list_blockers(database))
