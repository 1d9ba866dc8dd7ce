"""Validation of requests for new keys."""

import unicodedata
from collections.abc import Callable, Sequence

from tocsin.domain.access.audit import Actor
from tocsin.domain.access.keys import ApiKey, secret_hash
from tocsin.domain.access.permissions import Action, Grant, Role
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import DAY, SECOND, Millis, parse_instant
from tocsin.services.access.key_schemas import KEY_READ_ONLY, KeyIn
from tocsin.services.access.random_secrets import new_key_secret
from tocsin.services.common.durations import read_duration
from tocsin.services.common.validation import add_problem, validate_input

MAX_LIFE: Millis = 3_650 * DAY


def build_key(
    data: object, now: Millis, *, new_id: Callable[[], str], namespace: str, creator: Actor
) -> tuple[ApiKey, str]:
    """Build an API key and its secret from a request; raises ``InvalidInput`` if it is invalid.

    ``namespace`` is the default namespace.
    """
    fields = validate_input(KeyIn, data, KEY_READ_ONLY)
    problems: list[FieldProblem] = []
    name = fields["name"]
    check_name(name, problems)
    expires_at = _read_expiry(fields, now, problems)
    grant = read_grant(
        Role(fields["role"]),
        fields.get("namespace") or namespace,
        fields.get("tags"),
        fields.get("actions"),
        problems,
    )
    if problems:
        raise InvalidInput(problems)
    secret, prefix = new_key_secret()
    key = ApiKey(
        id=new_id(),
        name=name,
        prefix=prefix,
        hash=secret_hash(secret),
        grant=grant,
        created_at=now,
        created_by=creator.name,
        creator_id=creator.id,
        rate_limit=fields.get("rate_limit"),
        expires_at=expires_at,
    )
    return key, secret


def read_grant(
    role: Role,
    namespace: str,
    tags: Sequence[str] | None,
    actions: Sequence[str] | None,
    problems: list[FieldProblem],
) -> Grant:
    """Validate the limits of a key or a membership, appending any error to ``problems``."""
    for index, tag in enumerate(tags or ()):
        if not tag.isprintable() or not unicodedata.is_normalized("NFC", tag):
            add_problem(problems, f"tags.{index}", "must be a valid tag", "pattern")
    grant = Grant(
        role=role,
        namespace=namespace,
        tags=None if tags is None else frozenset(tags),
        actions=None if actions is None else frozenset(map(Action, actions)),
    )
    if beyond := sorted((grant.actions or frozenset()) - grant.allowed_actions):
        message = f"{', '.join(beyond)} is not allowed for the role {role}"
        add_problem(problems, "actions", message, "conflict")
    return grant


def check_name(name: str, problems: list[FieldProblem]) -> None:
    """Validate an API key's name, appending any error to ``problems``."""
    # Invisible and bidirectional control characters would allow look-alike names.
    if (
        not name.isprintable()
        or name != name.strip()
        or not unicodedata.is_normalized("NFC", name)
        or not 1 <= len(name) <= 100
    ):
        add_problem(
            problems,
            "name",
            "must be 1 to 100 visible characters without surrounding spaces (Unicode as NFC)",
            "pattern",
        )


def _read_expiry(fields: KeyIn, now: Millis, problems: list[FieldProblem]) -> Millis | None:
    life, text = fields.get("expires_in"), fields.get("expires_at")
    if life is not None and text is not None:
        add_problem(problems, "expires_in", "conflicts with expires_at", "conflict")
        return None
    if life is not None:
        found = read_duration(life, "expires_in", SECOND, MAX_LIFE, problems)
        return None if found is None else now + found
    if text is None:
        return None
    try:
        at = parse_instant(str(text))
    except ValueError as error:
        add_problem(problems, "expires_at", str(error))
        return None
    if not now < at <= now + MAX_LIFE:
        add_problem(problems, "expires_at", "must be within the next 3650 days", "out_of_range")
    return at
