"""Checks of the machine."""

import shutil
from pathlib import Path

from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.node import databases
from tocsin.node.open_files import find_shortage, raise_open_file_limit
from tocsin.node.settings import Settings
from tocsin.store.sqlite.automatic_backups import GIB, find_reserve


def check_open_files(settings: Settings) -> CheckResult:
    """Compare this process's limit on open files with what the settings may need."""
    shortage, detail = find_shortage(settings), f"the limit is {raise_open_file_limit():,}"
    return CheckResult(findings=[shortage] if shortage else [], detail=detail)


def check_disks(settings: Settings) -> CheckResult:
    """Require 5 % free space, but between 0.25 and 10 GiB, wherever the node writes."""
    state = settings.runner_state_dir if settings.has_runner else None
    paths = {"database": databases.sqlite_path(settings.database), "log": settings.log_file}
    findings, details = [], []
    for what, path in (paths | {"runner's state": state}).items():
        if path:
            resolved = Path(path).resolve()
            usage = shutil.disk_usage(next(p for p in (resolved, *resolved.parents) if p.exists()))
            details.append(f"{usage.free / GIB:,.1f} GiB free for the {what}")
            if usage.free < (least := find_reserve(usage.total)):
                problem = f"less than {least / GIB:.2f} GiB are free for {resolved}"
                remedy = "make room or enlarge the disk"
                if what == "database":
                    remedy += "; a shorter TOCSIN_RETENTION keeps the database from growing"
                    if not (settings.backup_dir or settings.demo):
                        problem += ", so the daily backups beside it are deleted"
                findings.append(Finding(code="disk", problem=problem, remedy=remedy))
    if paths["database"] is None:
        details.append("PostgreSQL does not reveal its free space")
    return CheckResult(findings=findings, detail="; ".join(details), skipped=not paths["database"])
