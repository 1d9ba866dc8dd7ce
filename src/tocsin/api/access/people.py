"""Routes that invite, list, change and remove people."""

from collections.abc import Iterable
from typing import Annotated, Literal, TypeAlias

from fastapi import FastAPI, Path, Query, Request, Response
from pydantic import Field
from typing_extensions import TypedDict

from tocsin.api.access.known_credentials import HeldCredentialsOut, review_json
from tocsin.api.access.passwords import MAX_BODY
from tocsin.api.access.schemas import KeyOut, MembershipRoleOut, RoleOut, key_json, memberships_json
from tocsin.api.auth.authenticator import check_same_origin, get_caller, scoped_to_caller
from tocsin.api.auth.route_requirements import public_route, requires, requires_key
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json
from tocsin.api.http.openapi import request_docs, response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.http.schemas import Instant, page_schema
from tocsin.api.http.warnings import quote_names, warn
from tocsin.domain.access.permissions import ALL_NAMESPACES, DEFAULT_NAMESPACE, Action, rank
from tocsin.domain.access.roles import Roles
from tocsin.domain.instant import Millis, format_instant, format_optional
from tocsin.services.access.credential_review import Review
from tocsin.services.access.people import PersonView, link_url
from tocsin.services.access.people_schemas import (
    InvitationIn,
    MembershipIn,
    MembershipLinkIn,
    RoleIn,
)

PREFIX = "/api/v1/people"

PersonRef: TypeAlias = Annotated[
    str, Path(description="Id, email address or name of a person.", min_length=1, max_length=255)
]
Revoke: TypeAlias = Annotated[
    bool, Query(description="Also revoke the credentials that they hold beyond their roles.")
]


class PersonOut(TypedDict):
    """An account, or somebody who has signed in through single sign-on."""

    id: str
    name: Annotated[str, Field(description="As in the audit log.")]
    email: Annotated[str | None, Field(description="A provider may not have verified it.")]
    sign_in: Literal["password", "sso"]
    second_factor: Annotated[bool, Field(description="Always false for single sign-on.")]
    status: Annotated[
        Literal["active", "invited", "expired"],
        Field(description="`expired`: the invitation no longer works."),
    ]
    roles: Annotated[
        dict[str, RoleOut], Field(description="In the caller's namespaces; `*`: all others.")
    ]
    memberships: Annotated[list[MembershipRoleOut], Field(description="`roles` with their limits.")]
    role: Annotated[RoleOut | None, Field(description="The lowest of `roles`.")]
    manageable: Annotated[bool, Field(description="Whether the caller has all of their rights.")]
    invited_by: str | None
    created_at: Instant
    signed_in_at: Instant | None
    link_expires_at: Instant | None


class PersonWithLinkOut(PersonOut):
    """An account with the link that sets its password, which is shown only once."""

    link: str


class PersonWithKeysOut(PersonOut):
    """A person with the active keys that they created, directly or with such a key."""

    keys: list[KeyOut]
    credentials: Annotated[HeldCredentialsOut, Field(description="If the caller removed them.")]
    other_sign_in: Annotated[
        PersonOut | None,
        Field(description="Their account or single sign-on with the same verified address."),
    ]


class ChangedPersonOut(PersonOut):
    """An account after a change of its memberships."""

    credentials: Annotated[HeldCredentialsOut | None, Field(description="After a demotion.")]


class MembershipOut(TypedDict):
    """The roles that a link gives, by namespace."""

    roles: dict[str, RoleOut]
    memberships: list[MembershipRoleOut]


class MembershipLinkOut(MembershipOut):
    """A link that starts a membership, which is shown only once."""

    link: str
    link_expires_at: Instant


class RemovalOut(TypedDict):
    """The result of removing a person."""

    deleted: Annotated[bool, Field(description="False if they are still in another namespace.")]
    ended: Annotated[int, Field(description="The number of sessions.")]
    revoked_keys: list[KeyOut]
    keys: Annotated[list[KeyOut], Field(description="Their keys that stay valid.")]
    credentials: HeldCredentialsOut


_LINK = {"token": "0123456789abcdefghijklmnopqrstuv"}

PersonPage = page_schema("PersonPage", PersonOut, "All people in the caller's namespaces.")


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes that manage people."""
    scoped, max_body = scoped_to_caller(context.services.people), context.body_limits.body
    reviews = scoped_to_caller(context.services.known_credentials)
    memberships = scoped_to_caller(context.services.memberships)

    def with_link(request: Request, view: PersonView, token: str) -> PersonWithLinkOut:
        return {
            **_person_json(view, context.now()),
            "link": link_url(context.base_url(request), token),
        }

    async def warn_of_empty(request: Request, namespaces: Iterable[str]) -> None:
        """Warn of a mistyped namespace. Only an admin of all namespaces can name a new one."""
        if get_caller(request).grant.all_namespaces:
            known = {ALL_NAMESPACES, DEFAULT_NAMESPACE, *await context.namespaces()}
            if empty := sorted(set(namespaces) - known):
                warn(request, f"nothing is in {quote_names(empty)} yet; check the spelling")

    @app.post(
        PREFIX,
        status_code=201,
        summary="Invite a person",
        description="Returns a link that sets the password, once and within 7 days. No email is "
        "sent. The role cannot exceed the caller's rights.",
        responses=response_docs(201, PersonWithLinkOut, "The new account", 409, 507),
        openapi_extra=request_docs(InvitationIn, {"email": "ops@example.com", "role": "operator"}),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def invite_person(request: Request) -> Response:
        view, token = await scoped(request).invite(await read_json(request, max_body))
        await warn_of_empty(request, view.roles)
        headers = {"Location": f"{PREFIX}/{view.person.id}"}
        return json_response(with_link(request, view, token), 201, headers)

    @app.get(
        PREFIX, summary="List people", responses=response_docs(200, PersonPage, "People, by name")
    )
    @requires(Action.ADMIN, all_tags=True)
    async def list_people(request: Request) -> Response:
        views = await scoped(request).list()
        return json_response(
            items_json((_person_json(view, context.now()) for view in views), None)
        )

    @app.get(
        f"{PREFIX}/{{ref}}",
        summary="Get a person",
        responses=response_docs(200, PersonWithKeysOut, "The person", 404, 409),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def get_person(ref: PersonRef, request: Request) -> Response:
        found, now = await scoped(request).get(ref), context.now()
        return json_response(
            {
                **_person_json(found.view, now),
                "keys": [key_json(key, now) for key in found.keys],
                "credentials": review_json(await reviews(request).review(found.departure)),
                "other_sign_in": found.other and _person_json(found.other, now),
            }
        )

    @app.patch(
        f"{PREFIX}/{{ref}}",
        summary="Change an account's role",
        description="Applies to the account's next request, on every node.",
        responses=response_docs(200, ChangedPersonOut, "The account", 404, 409, 507),
        openapi_extra=request_docs(RoleIn, {"role": "editor"}),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def set_person_role(
        ref: PersonRef,
        request: Request,
        revoke: Revoke = False,
        dry_run: Annotated[bool, Query(description="Only show what it would do.")] = False,
    ) -> Response:
        data = await read_json(request, max_body)
        view, demotion = await scoped(request).set_role(ref, data, dry_run=True)
        review = demotion and await reviews(request).review(demotion)
        if not dry_run:
            view, demotion = await scoped(request).set_role(ref, data)
            review = demotion and await reviews(request).settle(
                demotion, review or Review(), revoke=revoke
            )
            await reviews(request).withdraw_warnings(view.person)
            if review and (names := quote_names([found.name for found, _ in review.known])):
                warn(request, f"their credentials exceed the new role until revoked: {names}")
            await warn_of_empty(request, view.roles)
        credentials = review and review_json(review)
        return json_response({**_person_json(view, context.now()), "credentials": credentials})

    @app.post(
        f"{PREFIX}/{{ref}}/memberships",
        summary="Offer an existing account a membership",
        description="Returns a link that works once and within 7 days, and replaces earlier ones "
        "for these namespaces. Nothing changes until the account's owner opens it while signed in.",
        responses=response_docs(200, MembershipLinkOut, "The link", 404, 409, 507),
        openapi_extra=request_docs(MembershipIn, {"role": "viewer"}),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def offer_membership(ref: PersonRef, request: Request) -> Response:
        link, token = await memberships(request).offer(ref, await read_json(request, max_body))
        await warn_of_empty(request, link.roles)
        url = link_url(context.base_url(request), token, "join")
        expiry = format_instant(link.expires_at)
        return json_response({**_roles_json(link.roles), "link": url, "link_expires_at": expiry})

    @app.post(
        "/api/v1/session/memberships/link",
        summary="Check a membership link",
        responses=response_docs(200, MembershipOut, "The roles that it gives", 403, 404),
        openapi_extra=request_docs(MembershipLinkIn, _LINK),
    )
    @public_route()
    async def check_membership_link(request: Request) -> Response:
        check_same_origin(request)
        roles = await context.services.memberships.check_link(await read_json(request, MAX_BODY))
        return json_response(_roles_json(roles))

    @app.post(
        "/api/v1/session/memberships",
        summary="Accept a membership",
        description="Needs a session of the account for which the link was made.",
        responses=response_docs(200, MembershipOut, "The new roles", 404, 409, 507),
        openapi_extra=request_docs(MembershipLinkIn, _LINK),
    )
    @requires_key()
    async def accept_membership(request: Request) -> Response:
        roles = await memberships(request).accept(await read_json(request, max_body))
        return json_response(_roles_json(roles))

    @app.post(
        f"{PREFIX}/{{ref}}/reset",
        summary="Create a new link for an account",
        description="Replaces any earlier link. The password stays valid until the link is used.",
        responses=response_docs(200, PersonWithLinkOut, "The account", 404, 409, 507),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def reset_person(ref: PersonRef, request: Request) -> Response:
        return json_response(with_link(request, *await scoped(request).reset(ref)))

    @app.delete(
        f"{PREFIX}/{{ref}}",
        summary="Remove a person",
        description="Ends their memberships in the caller's namespaces. Without others, it deletes "
        "the person and ends their sessions. Disable a user of single sign-on at the provider "
        "first, or they can sign in again. An address names both an account and single sign-on, "
        "if the provider has verified it; an id names only one.",
        responses=response_docs(200, RemovalOut, "What has ended, and what has not", 404, 409, 507),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def remove_person(
        ref: PersonRef,
        request: Request,
        revoke_keys: Annotated[
            bool,
            Query(description="Revoke only the keys that they made, except the last admin key."),
        ] = False,
        revoke: Revoke = False,
    ) -> Response:
        found = await scoped(request).get(ref)
        before = await reviews(request).review(found.departure)
        removal, now = await scoped(request).remove(ref, revoke_keys=revoke_keys), context.now()
        review = await reviews(request).settle(removal.departure, before, revoke=revoke)
        if found.other and len(removal.removed) == 1:
            other = found.other.person
            way = "a password" if other.is_account else "single sign-on"
            warn(request, f"they can still sign in with {way}; also remove {other.trusted_email}")
        revoked = {credential.id for credential, _ in review.revoked}
        rendered: RemovalOut = {
            "deleted": removal.is_deleted,
            "ended": removal.sessions,
            "revoked_keys": [key_json(key, now) for key in removal.revoked],
            "keys": [key_json(key, now) for key in removal.kept if key.id not in revoked],
            "credentials": review_json(review),
        }
        return json_response(rendered)


def _roles_json(roles: Roles) -> MembershipOut:
    return {
        "roles": {namespace: role.value for namespace, role in roles.items()},
        "memberships": memberships_json(roles),
    }


def _person_json(view: PersonView, now: Millis) -> PersonOut:
    person = view.person
    return {
        "id": person.id,
        "name": person.name,
        "email": person.identity.email or None,
        "sign_in": "password" if person.is_account else "sso",
        "second_factor": person.second_factor is not None,
        "status": person.status(now),
        **_roles_json(view.roles),
        "role": min(view.roles.values(), key=rank).value if view.roles else None,
        "manageable": view.manageable,
        "invited_by": person.invited_by,
        "created_at": format_instant(person.created_at),
        "signed_in_at": format_optional(person.signed_in_at),
        "link_expires_at": format_optional(person.link.expires_at if person.link else None),
    }
