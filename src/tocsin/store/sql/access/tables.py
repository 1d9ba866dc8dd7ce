"""The tables of API keys, people, sessions and the audit log."""

from sqlalchemy import (
    BigInteger,
    Column,
    Index,
    Table,
    Text,
)

from tocsin.store.sql.common.columns import Id, Name, metadata, partial_index

ROTATED = "old_hash IS NOT NULL"
FIRST = "origin = 'first'"

api_keys = Table(
    "api_keys",
    metadata,
    Column("id", Id, primary_key=True),
    Column("name", Text, nullable=False),
    Column("prefix", Text, nullable=False),
    Column("hash", Name, nullable=False),
    Column("role", Text, nullable=False),
    Column("namespace", Name, nullable=False),
    Column("tags", Text),
    Column("actions", Text),
    Column("rate_limit", Text),
    Column("origin", Text, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("created_by", Text, nullable=False),
    Column("expires_at", BigInteger),
    Column("last_used_at", BigInteger),
    Column("revoked_at", BigInteger),
    Column("old_hash", Name),
    Column("old_until", BigInteger),
    Column("creator_id", Text),
)
Index("api_keys_hash", api_keys.c.hash, unique=True)
partial_index("api_keys_old_hash", api_keys.c.old_hash, where=ROTATED)
# Ensures a single bootstrap key, even if several nodes start at once on an empty database.
partial_index("api_keys_first", api_keys.c.origin, unique=True, where=FIRST)

# Not named `people`, which an application in the same schema may have.
people = Table(
    "access_people",
    metadata,
    Column("id", Id, primary_key=True),
    Column("identity", Text, nullable=False),
    Column("account_email", Name),
    Column("role", Text),
    Column("namespaces", Text, nullable=False),
    Column("password_hash", Text),
    Column("link_hash", Name),
    Column("link_expires_at", BigInteger),
    Column("link_issuer_id", Text),
    Column("invited_by", Text),
    Column("created_at", BigInteger, nullable=False),
    Column("signed_in_at", BigInteger),
    Column("version", BigInteger, nullable=False),
    # Null while `role` applies in all `namespaces`.
    # Otherwise `role` is the lowest one.
    Column("mixed_roles", Text),
    Column("membership_links", Text),
    Column("second_factor", Text),
    # All grants of the account, if any of them is limited to tags or actions.
    Column("limited_roles", Text),
    sqlite_with_rowid=False,
)
Index("access_people_email", people.c.account_email, unique=True)
Index("access_people_link", people.c.link_hash)

# A row outlives its credential, with which others may have been made.
credential_holders = Table(
    "credential_holders",
    metadata,
    Column("hash", Name, primary_key=True),
    Column("shown_to", Name, primary_key=True),
    sqlite_with_rowid=False,
)

sign_in_attempts = Table(
    "sign_in_attempts",
    metadata,
    Column("counter", Name, primary_key=True),
    Column("attempts", BigInteger, nullable=False),
    Column("expires_at", BigInteger, nullable=False),
    sqlite_with_rowid=False,
)
Index("sign_in_attempts_expires", sign_in_attempts.c.expires_at)

sessions = Table(
    "sessions",
    metadata,
    Column("hash", Name, primary_key=True),
    Column("key_id", Id, nullable=False),
    Column("key_hash", Text, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("expires_at", BigInteger, nullable=False),
    Column("address", Text, nullable=False),
    Column("identity", Text),
    sqlite_with_rowid=False,
)
Index("sessions_expires", sessions.c.expires_at)

# Written with every change and rarely read, so queries use the ids, which sort by time.
audit = Table(
    "audit",
    metadata,
    Column("id", Id, primary_key=True),
    Column("at", BigInteger, nullable=False),
    Column("namespace", Name, nullable=False),
    Column("actor_type", Text, nullable=False),
    Column("actor_id", Text),
    Column("actor_name", Text, nullable=False),
    Column("action", Name, nullable=False),
    Column("subject_type", Text, nullable=False),
    Column("subject_id", Text),
    Column("subject_name", Text, nullable=False),
    Column("address", Text),
    Column("before", Text),
    Column("after", Text),
    sqlite_with_rowid=False,
)
PAUSING = "action IN ('job.pause', 'job.resume')"
partial_index("audit_pauses", audit.c.namespace, audit.c.id, where=PAUSING)
PAUSING_BY_ID = f"({PAUSING} OR action IN ('monitor.pause', 'monitor.resume'))"
partial_index("audit_pauses_by_id", audit.c.subject_id, audit.c.id, where=PAUSING_BY_ID)
PAUSING_POOL = "action IN ('pool.pause', 'pool.resume')"
partial_index(
    "audit_pool_pauses", audit.c.namespace, audit.c.subject_name, audit.c.id, where=PAUSING_POOL
)
# Jobs are created far too often to index that as well.
KNOWN_BY_ID = "subject_type IN ('job', 'monitor', 'incident') AND action <> 'job.create'"
partial_index("audit_subject_id", audit.c.subject_id, audit.c.id, where=KNOWN_BY_ID)
KNOWN_BY_NAME = "subject_type IN ('execution', 'pool', 'silence')"
partial_index(
    "audit_subject_name",
    audit.c.namespace,
    audit.c.subject_type,
    audit.c.subject_name,
    audit.c.id,
    where=KNOWN_BY_NAME,
)
OF_SILENCE = "subject_type = 'silence'"
partial_index("audit_silences", audit.c.namespace, audit.c.id, where=OF_SILENCE)
