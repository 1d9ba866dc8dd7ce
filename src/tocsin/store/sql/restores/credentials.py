"""Ending and listing the credentials that a restore has brought back."""

from collections.abc import Iterable
from typing import Any, assert_never

from sqlalchemy import Connection, Select, case, delete, or_, select, update

from tocsin.domain.access.credentials import Credential, CredentialKind
from tocsin.domain.access.sso_users import Identity
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.store.sql.access.tables import api_keys, people, sessions
from tocsin.store.sql.common.rows import load_json
from tocsin.store.sql.hooks.tables import job_hooks
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.resources.tables import documents
from tocsin.store.sql.runners.tables import runners


def end_sessions_and_links(conn: Connection) -> None:
    """End the credentials of the kinds in ``ENDED_BY_RESTORE``."""
    conn.execute(delete(sessions))
    conn.execute(
        update(people)
        .where(people.c.link_hash.is_not(None) | people.c.membership_links.is_not(None))
        .values(link_hash=None, link_expires_at=None, link_issuer_id=None, membership_links=None)
        .values(version=people.c.version + 1)
    )


def list_credentials(conn: Connection, now: Millis) -> list[Credential]:
    """Implement ``RestoreStore.list_credentials``."""
    return [
        Credential(kind, namespace, name, ref, tuple(filter(None, hashes)))
        for kind in CredentialKind
        for namespace, name, ref, *hashes in sorted(_list_kind(conn, kind, now))
    ]


def _list_kind(conn: Connection, kind: CredentialKind, now: Millis) -> Iterable[tuple[str, ...]]:
    """Return the namespace, name, id and hashes of each valid credential of a kind."""
    query: Select[Any]
    match kind:
        case CredentialKind.PERSON:
            rows = conn.execute(select(people.c.namespaces, people.c.identity, people.c.id))
            return [
                (",".join(load_json(names)), Identity.decode(who).name, ref)
                for names, who, ref in rows
            ]
        case CredentialKind.KEY:
            key = api_keys.c
            is_valid = key.revoked_at.is_(None), or_(key.expires_at.is_(None), key.expires_at > now)
            old_hash = case((key.old_until > now, key.old_hash))
            query = select(key.namespace, key.name, key.id, key.hash, old_hash).where(*is_valid)
        case CredentialKind.RUNNER:
            query = select(
                runners.c.namespace, runners.c.name, runners.c.name.label("id"), runners.c.key_hash
            )
        case CredentialKind.ENROLMENT_TOKEN:
            tokens = select(documents).filter_by(kind=DocumentKind.ENROLMENT_TOKEN.value)
            return [
                (token.namespace, token.name, token.name, data["hash"])
                for token in conn.execute(tokens)
                if (data := load_json(token.data))["expires_at"] > now
            ]
        case CredentialKind.TRIGGER_URL:
            # With a join, SQLite may read every job to find the few that have a URL.
            hashed = select(job_hooks.c.token_hash).filter_by(job_id=jobs.c.id).scalar_subquery()
            query = select(jobs.c.namespace, jobs.c.name, jobs.c.id, hashed).where(
                jobs.c.id.in_(select(job_hooks.c.job_id)), jobs.c.status != JobStatus.DELETED.value
            )
        case CredentialKind.SESSION | CredentialKind.LINK:
            return ()
        case _:
            assert_never(kind)
    return map(tuple, conn.execute(query))
