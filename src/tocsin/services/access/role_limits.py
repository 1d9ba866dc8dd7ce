"""The memberships that a request asks for, with their limits to tags and actions."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from tocsin.domain.access.permissions import ROLE_ACTIONS, Action, Grant, Role
from tocsin.domain.access.roles import LIMITABLE, Roles
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.services.access.key_validation import read_grant
from tocsin.services.access.people_schemas import LimitsIn


def read_memberships(
    roles: Mapping[str, Role], limits: Mapping[str, LimitsIn], old: Roles
) -> Roles:
    """Build memberships; raises ``InvalidInput``. A limit that the request leaves unsaid stays.

    A limited person's new membership as a viewer or operator gets their limit too.
    """
    usual = next(filter(None, map(old.find_limited, old)), None)
    grants: list[Grant] = []
    for namespace, role in roles.items():
        fields, own = limits.get(namespace, {}), old.only({namespace})
        kept = own.find_limited(namespace) if own else usual if role in LIMITABLE else None
        grants.append(_read_limited(role, namespace, fields, kept))
        # A viewer who is given some jobs goes on reading the others.
        viewer = Grant(role=Role.VIEWER, namespace=namespace)
        is_narrowed = role is Role.VIEWER and "tags" in fields
        if fields.get("read_all", viewer in own.grants and not is_narrowed):
            grants.append(viewer)
    return Roles(grants)


def _read_limited(role: Role, namespace: str, fields: LimitsIn, kept: Grant | None) -> Grant:
    problems: list[FieldProblem] = []
    names = fields.get("actions")
    grant = read_grant(role, namespace, fields.get("tags"), names and [*names, "read"], problems)
    if grant.actions == ROLE_ACTIONS[role]:
        grant = replace(grant, actions=None)
    if kept and "tags" not in fields:
        grant = replace(grant, tags=kept.tags)
    if kept and "actions" not in fields:
        grant = replace(grant, actions=kept.actions)
    if grant.is_limited and role not in LIMITABLE:
        message = (
            f"an {role} cannot be limited to tags or actions, as they would be in {namespace}; "
            "choose viewer or operator, or lift the limits there (null, or --no-limits)"
        )
        raise InvalidInput.of("role", message, "conflict")
    if problems:
        raise InvalidInput(problems)
    return grant


def describe_limits(roles: Roles) -> dict[str, Any]:
    """Return one membership's limits as the fields of a request, without those that it lacks."""
    if (grant := next(filter(None, map(roles.find_limited, roles)), None)) is None:
        return {}
    actions = [action.value for action in Action if action in (grant.actions or ())]
    reads_all = any(not other.is_limited for other in roles.grants)
    fields = {"tags": sorted(grant.tags or ()), "actions": actions, "read_all": reads_all}
    return {name: value for name, value in fields.items() if value}
