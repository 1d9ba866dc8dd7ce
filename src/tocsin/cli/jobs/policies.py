"""A job's policies in its detail view: those that it states, and one line for the others."""

from rich.text import Text

from tocsin.cli.display.output import DetailView, Item

_OVERLAPS = {
    "skip": "skips a time while it is still running",
    "queue": "waits for its previous run",
    "allow": "may overlap its previous run",
    "replace": "replaces its previous run",
}
_MISFIRES = {
    "latest": "makes up its latest missed time",
    "all": "makes up all missed times",
    "skip": "skips missed times",
}


def add_policy_rows(table: DetailView, job: Item) -> None:
    """Add a row for each policy that applies to a job and is not a default."""
    from tocsin.domain.targets.registry import target_class  # Slow to import.

    retry, target, unsaid = job.get("retry") or {}, job.get("target") or {}, job.get("defaults", ())
    kind, attempts, defaults = target_class(target), retry.get("max_attempts", 1), []
    conditions = retry.get("on") or ()
    if "retry" in unsaid:
        repeats = kind.retries_failures(conditions)
        defaults.append(_summarize_retries(job, attempts, retries_failures=repeats))
    elif attempts > 1:
        delays = f"{retry.get('initial')}, ×{retry['factor']:g} up to {retry.get('max')}"  # noqa: RUF001
        jitter = f"±{100 * (retry.get('jitter') or 0):g} %"
        table.add("Retry", f"up to {attempts} attempts, waiting {delays}, {jitter}")
        table.add("", Text(kind.describe_retries(target, conditions), style="dim"))
    else:
        table.add("Retry", "never")
    if "overlap" not in unsaid:
        table.add("Overlap", str(job.get("overlap")))
    elif not job["schedule"].get("at"):
        defaults.append(_OVERLAPS.get(job["overlap"]) or job["overlap"])
    misfire = job.get("misfire", {})
    schedule = job.get("inherited_schedule") or job.get("schedule", {})
    text = policy = str(misfire.get("policy"))
    if "misfire.policy" not in unsaid or misfire.get("grace"):
        text += f", at most {misfire.get('max')}" if policy == "all" else ""
        table.add("Misfire", f"{text}, grace {misfire['grace']}" if misfire.get("grace") else text)
    elif not schedule.get("on_demand"):
        defaults.append(_MISFIRES.get(policy, policy))
    if pool := job.get("pool"):
        table.add("Pool", pool)
    if job.get("delivery") == "at_most_once":
        table.add("Delivery", "at most once")
    if job.get("success") not in (None, ["2xx"]):
        table.add("Success", ", ".join(job["success"]))
    if defaults:
        table.add("Defaults", "; ".join(defaults))


def _summarize_retries(job: Item, attempts: int, *, retries_failures: bool) -> str:
    if not retries_failures:
        return "is not retried if the command fails"
    if attempts == 1:
        return "is not retried"
    condition = " if no call was sent" if job.get("delivery") == "at_most_once" else ""
    return f"makes up to {attempts} attempts{condition}"
