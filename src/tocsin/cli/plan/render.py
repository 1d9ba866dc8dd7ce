"""Terminal output of the changes that ``tocsin apply`` plans, and of their results."""

from collections import Counter
from collections.abc import Sequence

from rich.text import Text

from tocsin.cli.apply.results import ApplyOutcome, ApplyResult, format_totals
from tocsin.cli.display.output import console
from tocsin.cli.plan.steps import PlanAction, PlanStep

MAX_LISTED = 200
"""If a plan has more changes than this, only deletions, rejections and warnings are listed."""

_STYLES = {
    PlanAction.CREATE: "green",
    PlanAction.UPDATE: "yellow",
    PlanAction.DELETE: "bold magenta",
    PlanAction.REFUSE: "bold red",
    PlanAction.KEEP: "dim",
}
_LABELS = {
    PlanAction.CREATE: "to create",
    PlanAction.UPDATE: "to update",
    PlanAction.DELETE: "to delete",
    PlanAction.REFUSE: "refused",
    PlanAction.KEEP: "unchanged",
}


def print_plan(steps: Sequence[PlanStep]) -> None:
    """Print the planned changes with old and new values."""
    out = console()
    changing = [step for step in steps if step.action is not PlanAction.KEEP or step.warning]
    for step in changing:
        if len(changing) > MAX_LISTED and step.creates_or_updates and not step.warning:
            continue
        line = Text(f"{step.action:<6}", style=_STYLES[step.action])
        line.append(f"  {step.singular_kind:<7}  {step.name}", style="default")
        for one in step.differences:
            values = f"  {one.before} → {one.after}" if one.before or one.after else ""
            line.append(f"\n          {one.field}", style="dim")
            line.append(values, style="default")
        if step.warning is not None:
            line.append(f"\n          {step.warning}", style="yellow")
        if step.failure is not None:
            for problem in step.failure.reasons:
                line.append(f"\n          {problem}", style="red")
        out.print(line, soft_wrap=True)
    counts = Counter(step.action for step in steps)
    summary = ", ".join(
        f"{counts[action]} {word}" for action, word in _LABELS.items() if counts[action]
    )
    out.print(f"Plan: {summary or 'nothing'}", style="bold")


def print_results(steps: Sequence[PlanStep], results: Sequence[ApplyResult]) -> None:
    """Print the unexpected failures of an apply, and totals such as ``2 created, 1 failed``."""
    out = console()
    planned_rejections = {
        (step.singular_kind, step.name) for step in steps if step.action is PlanAction.REFUSE
    }
    for one in results:
        if one.failure is None or (one.kind, one.name) in planned_rejections:
            continue
        line = Text(f"failed  {one.kind:<7}  {one.name}", style="bold red")
        for problem in one.failure.reasons:
            line.append(f"\n          {problem}", style="red")
        out.print(line, soft_wrap=True)
    counts = Counter(one.outcome for one in results)
    counts[ApplyOutcome.UNCHANGED] += sum(step.action is PlanAction.KEEP for step in steps)
    out.print(format_totals(counts), style="bold")
