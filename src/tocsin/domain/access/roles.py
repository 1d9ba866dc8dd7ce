"""A person's roles, of which a viewer's or an operator's can be limited to tags and actions.

Roles add up, action by action: somebody may act on a job if a single one of their roles allows
that action for that job. So a viewer who is also an operator for one tag reads every job, and runs
only those with the tag.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Self, override

from tocsin.domain.access.permissions import ALL_NAMESPACES, Action, Grant, Role, rank

LIMITABLE = (Role.VIEWER, Role.OPERATOR)
"""An editor could give any job the tag, and an admin could lift the limit."""


class Roles(Mapping[str, Role]):
    """Some grants, without those that another one covers.

    As a mapping, it has the highest role in each namespace, whether or not that is limited.
    """

    __slots__ = ("_highest", "grants")

    def __init__(self, grants: Iterable[Grant] = ()) -> None:
        united: dict[tuple[Grant, bool], Grant] = {}
        for grant in grants:
            other = united.get(kind := (replace(grant, tags=None), grant.tags is None), grant)
            united[kind] = replace(grant, tags=_unite([grant, other]))
        self.grants: tuple[Grant, ...] = tuple(
            grant
            for grant in sorted(united.values(), key=_order)
            if not any(other is not grant and _replaces(other, grant) for other in united.values())
        )
        self._highest = {grant.namespace: grant.role for grant in self.grants}

    @classmethod
    def of(cls, roles: Mapping[str, Role]) -> Self:
        """Build roles without limits."""
        return cls(Grant(role=role, namespace=namespace) for namespace, role in roles.items())

    @override
    def __getitem__(self, namespace: str) -> Role:
        return self._highest[namespace]

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(self._highest)

    @override
    def __len__(self) -> int:
        return len(self._highest)

    @override
    def __eq__(self, other: object) -> bool:
        if isinstance(other, Roles):
            return set(self.grants) == set(other.grants)
        return not self.is_limited and self._highest == other

    @override
    def __hash__(self) -> int:
        return hash(frozenset(self.grants))

    @override
    def __repr__(self) -> str:
        return f"Roles({self.grants!r})"

    @property
    def is_limited(self) -> bool:
        """Whether any of the roles has a limit."""
        return any(grant.is_limited for grant in self.grants)

    def only(self, namespaces: Collection[str]) -> Roles:
        """Return the memberships in some namespaces."""
        return Roles(grant for grant in self.grants if grant.namespace in namespaces)

    def changed(self, namespaces: Collection[str], new: Roles) -> Roles:
        """Return the roles with the memberships in ``namespaces`` ended, and with ``new`` ones."""
        kept = self.only(self.keys() - {*namespaces, *new})
        return Roles([*kept.grants, *new.grants])

    def joined(self, offered: Roles) -> Roles:
        """Return the memberships that an offer gives: where a limit is involved, roles add up."""
        both = [*self.only(offered).grants, *offered.grants]
        limited = {grant.namespace for grant in both if grant.is_limited}
        return Roles([*self.only(limited).grants, *offered.grants])

    def find_limited(self, namespace: str) -> Grant | None:
        """Return the highest limited role of a membership."""
        own = reversed(self.only({namespace}).grants)
        return next((grant for grant in own if grant.is_limited), None)

    def includes(self, grant: Grant) -> bool:
        """Whether these roles give all the rights of a grant."""
        reaches = self.list_reaches(grant.namespace)
        return all(
            action in reaches and _is_within(grant.tags, reaches[action])
            for action in grant.allowed_actions
        )

    def grant_for(self, namespace: str, action: Action = Action.READ) -> Grant:
        """Return the grant for a request that needs an action; the roles must not be empty.

        It has all jobs on which the person may take that action, and only the actions that they may
        take on all of those. If no role is for the namespace, it is that of another one.
        """
        chosen = next(name for name in (namespace, ALL_NAMESPACES, *self) if name in self)
        grants = [grant for grant in self.grants if grant.allows_namespace(chosen)]
        if len(grants) == 1:
            return grants[0]
        own = [replace(grant, namespace=chosen) for grant in grants]
        if whole := next((one for one in own if all(map(one.covers, own))), None):
            return whole
        reaches = self.list_reaches(chosen)
        tags = reaches.get(action, reaches[Action.READ])
        return Grant(
            role=max((grant.role for grant in own), key=rank),
            namespace=chosen,
            tags=tags,
            actions=frozenset(other for other in reaches if _is_within(tags, reaches[other])),
        )

    def list_reaches(self, namespace: str) -> dict[Action, frozenset[str] | None]:
        """Return the tags for which each action is allowed in a namespace; ``None`` for all."""
        grants = [grant for grant in self.grants if grant.allows_namespace(namespace)]
        allowing = {action: [own for own in grants if own.allows(action)] for action in Action}
        return {action: _unite(found) for action, found in allowing.items() if found}


def _order(grant: Grant) -> tuple[str, int, bool]:
    return grant.namespace, rank(grant.role), grant.is_limited


def _unite(grants: Collection[Grant]) -> frozenset[str] | None:
    tags = [grant.tags for grant in grants if grant.tags is not None]
    return frozenset().union(*tags) if len(tags) == len(grants) else None


def _is_within(tags: frozenset[str] | None, reach: frozenset[str] | None) -> bool:
    return reach is None or (tags is not None and tags <= reach)


def _replaces(other: Grant, grant: Grant) -> bool:
    """Whether a grant adds nothing to another. Of two equal ones, the higher role stays."""
    if grant.is_limited and other.role is Role.VIEWER and not other.is_limited:
        return False  # The limit must still be there when the person is an operator again.
    stays = grant.covers(other) and rank(grant.role) >= rank(other.role)
    return other.covers(grant) and not stays


def is_demotion(before: Roles, after: Roles) -> bool:
    """Whether a change of roles takes any right away."""
    return not all(map(after.includes, before.grants))


def list_changed(before: Roles, after: Roles) -> set[str]:
    """Return the namespaces in which a membership begins, ends or gets another role or limit."""
    return {grant.namespace for grant in set(before.grants) ^ set(after.grants)}
