"""Which runners a caller may see."""

from collections.abc import Sequence
from dataclasses import replace

from tocsin.domain.runners.model import Runner
from tocsin.domain.targets.command import CommandTarget
from tocsin.pacing import cooperatively
from tocsin.services.common.scope import CallerScope
from tocsin.store.port import JobQuery, JobStore

_PAGE = 500


async def filter_visible_runners(
    store: JobStore, scope: CallerScope, runners: Sequence[Runner]
) -> Sequence[Runner]:
    """Keep, for a caller who is limited to tags, only the runners that their jobs select."""
    if scope.sees_all_jobs:
        return runners
    targets = {
        namespace: await _list_targets(store, namespace, scope.any_tags)
        for namespace in {runner.namespace for runner in runners}
    }
    return [
        runner
        async for runner in cooperatively(runners)
        if any(map(runner.is_selected_by, targets[runner.namespace]))
    ]


async def _list_targets(
    store: JobStore, namespace: str, tags: tuple[str, ...] | None
) -> list[CommandTarget]:
    """Return a target for each different way in which the jobs with some tags select runners."""
    query = JobQuery(namespace=namespace, any_tags=tags, has_runner=True, limit=_PAGE)
    found: dict[tuple[tuple[str, ...], bool], CommandTarget] = {}
    while True:
        page = await store.list_jobs(query)
        for view in page.items:
            if isinstance(target := view.job.spec.target, CommandTarget):
                found[target.runner, target.shell is None] = target
        if page.next is None:
            return list(found.values())
        query = replace(query, cursor=page.next)
