"""Search across all kinds of resources and all namespaces of a caller."""

from collections.abc import Mapping, Sequence
from typing import Protocol

from tocsin.domain.access.permissions import ALL_NAMESPACES, Action
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.resources.kinds import CONFIGURATION_KINDS, SECRET, DocumentKind
from tocsin.domain.search.terms import SearchHit, SearchTerm, drop_kind_terms, parse_terms, rank
from tocsin.domain.secrets.references import SIGNING
from tocsin.services.common.ids import looks_like_uuid
from tocsin.services.common.scope import ScopedService
from tocsin.services.runners.visibility import filter_visible_runners
from tocsin.store.port import (
    AlertStore,
    DocumentStore,
    ExecutionStore,
    JobStore,
    KeyReader,
    RunnerReader,
    SearchStore,
    SecretStore,
)
from tocsin.store.port.alerts import IncidentQuery
from tocsin.store.port.search import SearchQuery

MAX_TAGS = 1_000
"""Maximum tags listed."""

MAX_OPEN_INCIDENTS = 100
"""The newest open incidents that are found by name. Any incident is found by number."""

_SMALL_KINDS = [kind for kind in CONFIGURATION_KINDS if kind is not DocumentKind.CALENDAR]
_DETAILS = ("description", "title", "reason", "kind")


class _Store(
    AlertStore,
    DocumentStore,
    ExecutionStore,
    JobStore,
    KeyReader,
    RunnerReader,
    SearchStore,
    SecretStore,
    Protocol,
): ...


class SearchService(ScopedService):
    """Finds the resources that the caller may read."""

    def __init__(self, *, store: _Store) -> None:
        self._store = store

    async def search(
        self, query: str, namespaces: Sequence[str] | None, limit: int
    ) -> Sequence[SearchHit]:
        """Return the best matches in ``namespaces`` (``None``: all).

        Typos are tolerated only if nothing matches as typed.
        """
        terms = parse_terms(query, fuzzy=False)
        if not terms:
            return []
        if looks_like_uuid(terms[0].word):
            return _filter_by_namespace(await self._find_by_id(terms[0].word), namespaces)
        others = _filter_by_namespace(await self._list_config_resources(), namespaces)
        others += await self._list_runners(namespaces)
        others += await self._list_incidents(terms, namespaces)
        found = await self._find_matches(terms, others, namespaces, limit)
        fuzzy = parse_terms(query, fuzzy=True)
        if not found and any(term.typo_patterns for term in fuzzy):
            terms = fuzzy
            found = await self._find_matches(terms, others, namespaces, limit)
        return sorted(found, key=lambda hit: rank(hit, terms, self._scope.namespace))[:limit]

    async def count_tags(self, kind: SubjectKind) -> Mapping[str, int]:
        """Count the namespace's visible jobs or monitors by tag."""
        scope = self._scope
        return await self._store.count_tags(
            scope.namespace, kind, any_tags=scope.any_tags, limit=MAX_TAGS
        )

    async def _find_matches(
        self,
        terms: Sequence[SearchTerm],
        others: Sequence[SearchHit],
        namespaces: Sequence[str] | None,
        limit: int,
    ) -> list[SearchHit]:
        found = [
            hit
            for hit in others
            if all(term.matches(hit) for term in drop_kind_terms(hit.kind, terms))
        ]
        for kind in (SubjectKind.JOB, SubjectKind.MONITOR):
            found += await self._store.search(
                SearchQuery(
                    kind=kind,
                    terms=drop_kind_terms(kind, terms),
                    namespaces=namespaces,
                    preferred=self._scope.namespace,
                    any_tags=self._scope.any_tags,
                    limit=limit,
                )
            )
        return found

    async def _find_by_id(self, ref: str) -> list[SearchHit]:
        execution = await self._store.get_execution(ref)
        job_id = ref if execution is None else execution.job_id
        job = (await self._store.get_jobs([job_id])).get(job_id)
        if execution is not None and (
            self._scope.sees_all_jobs or (job and self._scope.grant.allows_tags(job.spec.tags))
        ):
            namespace, detail = execution.namespace, execution.job_name
            return [SearchHit(kind="execution", namespace=namespace, name=ref, detail=detail)]
        if job is None or job.status is JobStatus.DELETED:
            return []
        hit = SearchHit(kind="job", namespace=job.namespace, name=job.name, tags=job.spec.tags)
        return [hit] if self._scope.grant.allows_tags(job.spec.tags) else []

    async def _list_config_resources(self) -> list[SearchHit]:
        """List the resources, such as rules and keys, that are few enough to search in memory."""
        scope = self._scope
        if not scope.sees_all_jobs:
            return []
        found = [
            SearchHit(
                kind=document.kind,
                namespace=document.namespace,
                name=document.name,
                detail=next(
                    (str(document.data[key]) for key in _DETAILS if document.data.get(key)), ""
                ),
            )
            for document in await self._store.list_documents(None, *_SMALL_KINDS)
        ]
        calendars = await self._store.index_documents(None, DocumentKind.CALENDAR, "description")
        found += [
            SearchHit(kind=DocumentKind.CALENDAR, namespace=namespace, name=name, detail=text or "")
            for (namespace, name), text in calendars.items()
        ]
        found += [
            SearchHit(kind=SECRET, namespace=secret.namespace, name=secret.name)
            for secret in await self._store.list_secrets()
            if secret.name != SIGNING
        ]
        if scope.grant.allows(Action.ADMIN):
            keys = await self._store.list_keys(
                None if scope.grant.all_namespaces else scope.grant.namespace
            )
            for key in (key for key in keys if key.revoked_at is None):
                own = key.grant.namespace
                namespace = scope.namespace if own == ALL_NAMESPACES else own
                found.append(
                    SearchHit(kind="key", namespace=namespace, name=key.name, detail=key.grant.role)
                )
        return found

    async def _list_runners(self, namespaces: Sequence[str] | None) -> list[SearchHit]:
        runners = [
            runner
            for runner in await self._store.list_runners(None)
            if namespaces is None or runner.namespace in namespaces
        ]
        return [
            SearchHit(
                kind="runner",
                namespace=runner.namespace,
                name=runner.name,
                detail=", ".join(runner.labels),
            )
            for runner in await filter_visible_runners(self._store, self._scope, runners)
        ]

    async def _list_incidents(
        self, terms: Sequence[SearchTerm], namespaces: Sequence[str] | None
    ) -> list[SearchHit]:
        words = [term.word for term in drop_kind_terms("incident", terms)]
        number = None
        if len(words) == 1 and words[0].isascii() and words[0].isdecimal() and len(words[0]) < 10:
            number = int(words[0])
        found = []
        for namespace in [None] if namespaces is None else namespaces:
            query = IncidentQuery(
                namespace=namespace,
                number=number,
                open=True if number is None else None,
                any_tags=self._scope.any_tags,
                limit=MAX_OPEN_INCIDENTS,
            )
            found += [
                SearchHit(
                    kind="incident",
                    namespace=view.state.namespace,
                    name=str(view.state.number),
                    detail=", ".join(subject.name for subject in view.subjects),
                )
                for view in (await self._store.list_incidents(query)).items
            ]
        return found


def _filter_by_namespace(
    hits: Sequence[SearchHit], namespaces: Sequence[str] | None
) -> list[SearchHit]:
    return [hit for hit in hits if namespaces is None or hit.namespace in namespaces]
