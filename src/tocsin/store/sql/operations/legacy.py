"""Format 5 stored operations as metadata keys. Each moves to its table when it next changes."""

from tocsin.store.port.operations import Operation, OperationKind
from tocsin.store.sql.common.metadata_keys import prefix_range

PREFIXES = {
    OperationKind.JOB_BATCH: "staged_batch/",
    OperationKind.JOB_CHANGE: "revision/",
    OperationKind.CALENDAR_EDIT: "edited_calendar/",
    OperationKind.PARENT_EDIT: "dependency_work/edit/",
    OperationKind.FOLLOWER_START: "dependency_work/start/",
    OperationKind.WAKEUP: "dependency_work/wakeup/",
    OperationKind.AUDIT: "audit_page/",
    OperationKind.HANDLER_RENAME: "handler_rename/",  # Newer, so no such key exists.
}


def encode_key(operation: Operation) -> str:
    """Return the metadata key whose value is an operation's state."""
    return f"{PREFIXES[operation.kind]}{operation.subject}/{operation.position}".removesuffix("/")


def key_range(kind: OperationKind, subject: str | None) -> dict[str, str]:
    """Return the ``prefix_range`` of the keys of a kind, or of one subject."""
    key = PREFIXES[kind] + (subject or "")
    if subject is None or kind is OperationKind.FOLLOWER_START:
        return prefix_range(key)
    return {"first": key, "end": f"{key} "}


def decode_operation(key: str, state: str) -> Operation:
    """Read a metadata key. Operations whose key lacks the namespace share an empty one."""
    (kind,) = (kind for kind, prefix in PREFIXES.items() if key.startswith(prefix))
    name = key.removeprefix(PREFIXES[kind])
    first, _, rest = name.partition("/")
    if kind in (OperationKind.JOB_BATCH, OperationKind.CALENDAR_EDIT):
        return Operation(kind, name, first, state)
    return Operation(kind, first, "", state, rest)
