"""Planning of jobs that use a secret, pool or credential which the same plan creates or changes.

The server's dry run does not know these resources yet, so it wrongly rejects such jobs.
"""

from collections.abc import Collection, Mapping, Sequence

from tocsin.cli.apply.dry_run import compare_locally, validate_job
from tocsin.cli.apply.results import ApplyResult, Definition
from tocsin.cli.common.failure import CommandFailed, validation_error
from tocsin.cli.files.definitions import CREDENTIALS, JOBS, POOLS
from tocsin.cli.plan.current import CurrentState
from tocsin.cli.plan.references import find_secret_names
from tocsin.cli.plan.steps import PlanAction, PlanStep
from tocsin.domain.errors import InvalidInput


def failed_only_on_new_secrets(
    failure: CommandFailed, definition: Definition, secrets: Collection[str]
) -> bool:
    """Return whether creating ``secrets`` would fix every error in a rejected definition."""
    missing = failure.error_codes == {"unknown_secret"}
    return missing and all(name in secrets for name in find_secret_names(definition))


def recheck_with_dependencies(
    current: CurrentState,
    steps: Sequence[PlanStep],
    secrets: Collection[str],
    jobs: Sequence[Definition],
    compared: Sequence[ApplyResult],
) -> list[ApplyResult]:
    """Revalidate the jobs that use a secret, pool or credential that the plan saves first.

    ``secrets`` names the secrets that will exist by the time the jobs are saved.
    """
    pools = {step.name for step in steps if step.kind == POOLS and step.action is PlanAction.CREATE}
    credentials = {
        step.name: step.definition
        for step in steps
        if step.kind == CREDENTIALS and step.creates_or_updates
    }

    def recheck_job(job: Definition, result: ApplyResult) -> ApplyResult:
        if (failure := result.failure) and (
            (secrets and failed_only_on_new_secrets(failure, job, secrets))
            or (failure.error_codes == {"unknown_pool"} and job["pool"] in pools)
        ):
            result = compare_locally(job, current.resources(JOBS).get(result.name))
        return _check_credential(current, credentials, job, result) if credentials else result

    return [recheck_job(job, result) for job, result in zip(jobs, compared, strict=True)]


def _check_credential(
    current: CurrentState, planned: Mapping[str, Definition], job: Definition, result: ApplyResult
) -> ApplyResult:
    """Validate a job against the planned version of its credential instead of the stored one."""
    from tocsin.domain.credentials import Credential

    codes = result.failure.error_codes if result.failure else set()
    if result.failure and not (codes and all("credential" in code for code in codes)):
        return result
    if job["target"].get("credential") not in planned:
        return result
    before = current.resources(JOBS).get(result.name)
    try:
        use = validate_job(job, before).target.credential_use()
        if use and (problem := use.find_problem(Credential.from_json(planned[use.name]))):
            error = InvalidInput.of("target.credential", *problem)
            raise validation_error("the definition is not valid", error)
    except CommandFailed as failure:
        return ApplyResult.rejected(result.name, "job", failure)
    return result if result.failure is None else compare_locally(job, before)
