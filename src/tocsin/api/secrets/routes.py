"""Routes under ``/api/v1/secrets`` and ``/api/v1/signing``."""

from typing import Annotated, TypeAlias

from fastapi import FastAPI, Path, Query, Request, Response

from tocsin.api.auth.authenticator import get_caller_scope
from tocsin.api.auth.route_requirements import requires
from tocsin.api.context import ApiContext
from tocsin.api.http.body import read_json, read_optional_json
from tocsin.api.http.conditional_requests import parse_if_match
from tocsin.api.http.openapi import IF_MATCH, request_docs, response_docs
from tocsin.api.http.responses import items_json, json_response
from tocsin.api.secrets.schemas import (
    RekeyOut,
    SecretOut,
    SecretPage,
    SigningKeyOut,
    SigningOut,
    secret_json,
    signing_json,
)
from tocsin.domain.access.permissions import Action
from tocsin.services.secrets.schemas import RotationIn, SecretIn
from tocsin.services.secrets.service import SecretService

PREFIX = "/api/v1/secrets"
SIGNING = "/api/v1/signing"
_NO_STORE = {"Cache-Control": "no-store"}

Name: TypeAlias = Annotated[
    str,
    Path(
        description="A letter, then up to 99 letters, digits, `_` and `-`.",
        min_length=1,
        max_length=100,
    ),
]
DryRun: TypeAlias = Annotated[bool, Query(description="Only validate the request.")]
Force: TypeAlias = Annotated[bool, Query(description="Delete it even if jobs use it.")]


def add_routes(app: FastAPI, context: ApiContext) -> None:
    """Add the routes for secrets and the signing key."""
    limits = context.body_limits

    def service_and_namespace(request: Request) -> tuple[SecretService, str]:
        """Return the secret service scoped to the caller, and the namespace."""
        scope = get_caller_scope(request)
        return context.services.secrets.with_scope(scope), scope.namespace

    @app.get(
        PREFIX,
        summary="List secrets, without their values",
        responses=response_docs(200, SecretPage, "All secrets, by name"),
    )
    @requires(Action.READ, all_tags=True)
    async def list_secrets(request: Request) -> Response:
        secrets, namespace = service_and_namespace(request)
        views = await secrets.list(namespace)
        return json_response(items_json(map(secret_json, views), None))

    @app.put(
        f"{PREFIX}/{{name}}",
        summary="Set a secret",
        description="Calls made from now on use the new value, on every node within seconds.",
        responses=response_docs(
            200,
            SecretOut,
            "The secret, without its value",
            409,
            412,
            507,
            also={201: "The new secret, without its value"},
        ),
        openapi_extra=request_docs(
            SecretIn, {"value": "correct horse battery staple"}, headers=[IF_MATCH]
        ),
    )
    @requires(Action.DEFINE, all_tags=True)
    async def put_secret(name: Name, request: Request, dry_run: DryRun = False) -> Response:
        data = await read_json(request, limits.body)
        scope = get_caller_scope(request)
        services = context.services.draft(scope) if dry_run else context.services
        view, new = await services.secrets.with_scope(scope).set(
            scope.namespace, name, data, match=parse_if_match(request)
        )
        return json_response(secret_json(view), 201 if new else 200)

    @app.delete(
        f"{PREFIX}/{{name}}",
        status_code=204,
        summary="Delete a secret that no job uses",
        responses=response_docs(204, None, "The secret is deleted", 404, 409),
    )
    @requires(Action.DEFINE, all_tags=True)
    async def delete_secret(name: Name, request: Request, force: Force = False) -> Response:
        secrets, namespace = service_and_namespace(request)
        await secrets.delete(namespace, name, force=force)
        return Response(status_code=204)

    @app.post(
        f"{PREFIX}:rekey",
        summary="Re-encrypt all secrets with the first master key",
        description="Covers secrets, channels' secret values and second factors in all "
        "namespaces. Older master keys can then be removed.",
        responses=response_docs(200, RekeyOut, "The number re-encrypted", 409),
    )
    @requires(Action.ADMIN, all_namespaces=True)
    async def rekey_secrets(request: Request) -> Response:
        secrets, _ = service_and_namespace(request)
        done, unreadable = await context.services.channels.reencrypt_all()
        factors, lost = await context.services.second_factors.reencrypt_all()
        total = await secrets.reencrypt_all(done + factors, [*unreadable, *lost])
        return json_response({"rekeyed": total})

    @app.get(
        SIGNING,
        summary="Get the signing key's status",
        responses=response_docs(200, SigningOut, "The key, without its value", 409),
    )
    @requires(Action.READ, all_tags=True)
    async def get_signing(request: Request) -> Response:
        secrets, namespace = service_and_namespace(request)
        return json_response(signing_json(await secrets.get_signing_key(namespace)))

    @app.post(
        f"{SIGNING}:reveal",
        summary="Show the signing key, once",
        responses=response_docs(200, SigningKeyOut, "The key that receivers verify with", 409),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def reveal_signing(request: Request) -> Response:
        secrets, namespace = service_and_namespace(request)
        view, value = await secrets.reveal_signing_key(namespace)
        return json_response(signing_json(view, value), headers=_NO_STORE)

    @app.post(
        f"{SIGNING}:rotate",
        summary="Rotate the signing key",
        description="The previous key also signs for `overlap`, so that receivers can switch.",
        responses=response_docs(200, SigningKeyOut, "The new key", 409),
        openapi_extra=request_docs(RotationIn, {"overlap": "24h"}, required=False),
    )
    @requires(Action.ADMIN, all_tags=True)
    async def rotate_signing(request: Request) -> Response:
        data = await read_optional_json(request, limits.body)
        secrets, namespace = service_and_namespace(request)
        view, value = await secrets.rotate_signing_key(namespace, data)
        return json_response(signing_json(view, value), headers=_NO_STORE)
