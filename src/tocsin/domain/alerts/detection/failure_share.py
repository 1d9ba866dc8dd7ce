"""The safety net's warning that too many runs fail, although never enough in a row to alert."""

from dataclasses import replace

from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.signal import Signal, SignalKind

SHARE_WINDOW = 20
"""The share of failures is taken from this many results."""

DEFAULT_FAILED_PERCENT = 40
"""The limit for that share if the owner lets single bad runs go unannounced."""

SHARE_CAUSE = "failed_share"


def share_signal(result: Signal, failed_runs: int) -> Signal:
    """Build the signal with a subject's share of failures from that of its latest result.

    Whether it opens or ends a warning depends on the subject's rule, which is applied later.
    """
    if result.sign is not SignalKind.DOWN:
        return replace(result, ends=(AlertType.DEGRADED,), failed_runs=failed_runs)
    has_only_failed = result.trouble in {AlertType.FAILED, None} and not result.is_forgiven
    what = "failed" if has_only_failed else "failed, or were lost or missed"
    share = f"{failed_runs} of the last {SHARE_WINDOW} runs {what}"
    return replace(
        result,
        trouble=AlertType.DEGRADED,
        since=None,
        count=failed_runs,
        failed_runs=failed_runs,
        error=": ".join(filter(None, [share, result.error]))[:500],
        attempt=None,
        execution_id=None,
        cause=SHARE_CAUSE if result.kind is SubjectKind.JOB else f"{SHARE_CAUSE}:{result.id}",
    )


def fails_too_often(
    share: Signal, failed_percent: int | None, *, is_tolerant: bool, has_warned: bool
) -> bool:
    """Whether a share of failures deserves a warning, or one that it already has.

    - A rule's ``failed_percent`` decides, and 100 turns the warning off.
    - Without one, a lost run is forgiven only if it is alone, since nobody has declared that it
      may be lost. Its warning lasts until the latest results have no lost run.
    - Otherwise there is a limit only if the subject ``is_tolerant`` of single bad runs.
    - A warning about a limit lasts down to half of it.
    """
    if share.failed_runs is None:
        return False
    if failed_percent is None:
        if share.is_forgiven and (has_warned or share.failed_runs > 1):
            return True
        failed_percent = DEFAULT_FAILED_PERCENT if is_tolerant else 100
    limit = failed_percent / 2 if has_warned else failed_percent
    return failed_percent < 100 and 100 * share.failed_runs > limit * SHARE_WINDOW
