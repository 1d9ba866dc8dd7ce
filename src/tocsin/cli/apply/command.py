"""``tocsin apply``: create or update the resources that files define."""

import sys
from typing import Annotated

import typer

from tocsin.cli.apply.results import ApplyResult
from tocsin.cli.common.failure import ExitCode, usage_error
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.display.output import print_json_lines, print_note
from tocsin.cli.plan.steps import PlanAction
from tocsin.cli.remote.api import connect


def apply(
    *,
    files: Annotated[
        list[str] | None, typer.Argument(metavar="FILE", help="YAML or JSON; - is standard input.")
    ] = None,
    file: Annotated[
        list[str] | None,
        typer.Option(
            "--file", "-f", metavar="FILE", help="A file, as an alternative to the argument."
        ),
    ] = None,
    dry_run: Annotated[
        bool, typer.Option("--dry-run", "--plan", help="Only show what would change.")
    ] = False,
    check: Annotated[
        bool, typer.Option("--check", help="Like --plan, but exit with 7 if anything would change.")
    ] = False,
    prune: Annotated[
        bool,
        typer.Option("--prune", help="Delete resources that were removed from this owner's files."),
    ] = False,
    owner: Annotated[
        str | None,
        typer.Option(metavar="NAME", help="Owner of the files. Default: their `owner:` field."),
    ] = None,
    take_over: Annotated[
        bool, typer.Option("--take-over", help="Take over resources that belong to another owner.")
    ] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Delete without confirmation.")] = False,
    server: Server = DEFAULT_SERVER,
    as_json: AsJson = False,
) -> None:
    """Create or update jobs, monitors, channels, rules, silences and boards from files.

    Prints a plan first. Other resources are unchanged unless you use --prune.

    tocsin apply tocsin.yaml --plan
    """
    from tocsin.cli.apply.file import APPLY_TIMEOUT, fail_if_any_failed, progress_bar
    from tocsin.cli.plan.channels import delivery_warning
    from tocsin.cli.plan.current import CurrentState
    from tocsin.cli.plan.desired import read_desired_state
    from tocsin.cli.plan.execute import execute_plan
    from tocsin.cli.plan.owners import Ownership
    from tocsin.cli.plan.planning import make_plan
    from tocsin.cli.plan.render import print_plan, print_results

    paths = [*(files or ()), *(file or ())]
    if not paths:
        raise usage_error("missing file: tocsin apply tocsin.yaml")
    desired = read_desired_state(paths, owner)
    if (prune or take_over) and desired.owner is None:
        option = "--prune" if prune else "--take-over"
        raise usage_error(
            f"{option} needs to know whose files these are: --owner NAME, or `owner: NAME`"
        )
    with connect(server, timeout=APPLY_TIMEOUT) as client:
        current = CurrentState(client)
        ownership = Ownership(current, desired.owner)
        removed = ownership.plan_deletions(desired)
        steps = make_plan(
            current, desired, ownership, removed if prune else (), take_over=take_over
        )
        if removed and not prune:
            print_note(
                f"{len(removed)} are no longer in the files of {desired.owner}: "
                "--prune deletes them"
            )
        if not as_json:
            print_plan(steps)
        if warning := delivery_warning(current, steps):
            print_note(f"warning: {warning}")
        changing = [
            step for step in steps if step.action not in {PlanAction.KEEP, PlanAction.REFUSE}
        ]
        done: list[ApplyResult] = []
        if not (dry_run or check):
            if any(step.action is PlanAction.DELETE for step in steps) and not yes:
                _confirm_deletions()
            with progress_bar(len(changing), quiet=as_json) as advance:
                done = execute_plan(current, steps, desired.paused, advance)
            ownership.save(steps, done)
    results = {(one.kind, one.name): one for one in done}
    if as_json:
        print_json_lines(
            step.to_json(results.get((step.singular_kind, step.name))) for step in steps
        )
    elif not (dry_run or check):
        print_results(steps, done)
    error = [
        ApplyResult.rejected(step.name, step.singular_kind, step.failure)
        for step in steps
        if step.failure
    ]
    fail_if_any_failed(done or error)
    if check and changing:
        raise typer.Exit(int(ExitCode.DIFFERS))


def _confirm_deletions() -> None:
    if sys.stdin.isatty() and not typer.confirm("Apply, including deletions?", err=True):
        raise typer.Abort
