"""Authentication and authorization for every route."""

import asyncio
import hmac
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple, Protocol
from urllib.parse import parse_qsl, urlsplit

import structlog
from msgspec.structs import replace
from starlette.requests import Request

from tocsin.api.auth.cookies import COOKIE, read_cookie
from tocsin.api.auth.failure_limiter import AuthFailureLimiter
from tocsin.api.auth.route_requirements import RoutePermission
from tocsin.api.http.error_responses import RequestRejected
from tocsin.domain.access.audit import ANONYMOUS
from tocsin.domain.access.keys import ApiKey, Session
from tocsin.domain.access.permissions import (
    ALL_NAMESPACES,
    DEFAULT_NAMESPACE,
    UNLIMITED,
    Action,
    Grant,
    is_namespace,
)
from tocsin.domain.access.sso_users import Identity, User
from tocsin.domain.errors import Forbidden, InvalidInput, NotFound, StoreError
from tocsin.domain.value import Value
from tocsin.services.access.authentication import NewSession, SignInService, csrf_token
from tocsin.services.access.key_schemas import MAX_SECRET
from tocsin.services.access.sso_errors import InvalidToken, NoRole, SsoError
from tocsin.services.common.scope import CallerScope, ScopedService

if TYPE_CHECKING:
    from tocsin.services.access.sso import SingleSignOn

log = structlog.stdlib.get_logger("tocsin.api")


CSRF_HEADER = "tocsin-csrf"

OPTIONAL_AUTH_TIMEOUT: float = 1.8
"""Seconds that a public route waits for authentication before continuing anonymously."""

MAX_ADDRESS = 64
"""Maximum length of a client address; enough for IPv6 with a zone."""

SAFE_METHODS = frozenset({"GET", "HEAD", "OPTIONS"})

_CALLER = "tocsin.caller"
_ANY_KEY = RoutePermission()
_CHALLENGE = {"WWW-Authenticate": 'Bearer realm="tocsin"'}


class Caller(Value, frozen=True, kw_only=True):
    """The authenticated sender of a request, with its permissions, namespace and session."""

    scope: CallerScope
    session: Session | None = None
    csrf: str | None = None
    """The CSRF token required for writes in this session."""
    named_namespace: bool = False
    """Whether the request explicitly names a namespace."""

    @property
    def user(self) -> User | None:
        """The person, or the sender of a JWT; ``None`` for an API key."""
        return self.scope.user

    @property
    def key(self) -> ApiKey | None:
        """The caller's API key; ``None`` for a user, or if authentication is off."""
        return self.scope.key

    @property
    def grant(self) -> Grant:
        """The caller's permissions."""
        return self.scope.grant

    @property
    def sees_all_namespaces(self) -> bool:
        """Whether the caller has access to all namespaces."""
        return self.grant.all_namespaces if self.user is None else ALL_NAMESPACES in self.user.roles

    @property
    def namespaces(self) -> list[str] | None:
        """The namespaces in which the caller has a role; ``None`` for all."""
        if self.sees_all_namespaces:
            return None
        return [self.grant.namespace] if self.user is None else list(self.user.roles)

    def grant_for(self, action: Action) -> Grant:
        """Return the permissions that a request for another action would have."""
        return (
            self.grant if self.user is None else self.user.grant_for(self.scope.namespace, action)
        )

    def scope_in_namespace(self, namespace: str) -> CallerScope:
        """Return the permissions that the caller has in another namespace that it can access."""
        grant = self.grant if self.user is None else self.user.grant_for(namespace)
        return replace(self.scope, namespace=namespace, grant=grant)


class Authenticator(Protocol):
    """Authenticates and authorizes requests."""

    auth: str
    """Whether authentication is ``on`` or ``off``."""

    async def authorize(self, request: Request, permission: RoutePermission) -> Caller:
        """Authenticate a request, check that it has ``permission``, and return the caller.

        Raises ``RequestRejected`` for bad credentials (401) or too many failures (429),
        ``Forbidden`` for a missing permission, ``NotFound`` for an inaccessible namespace and
        ``InvalidInput`` for a malformed one.
        """

    async def try_authenticate(self, request: Request) -> Caller | None:
        """Return the caller, or ``None`` if credentials are missing or invalid."""

    async def open_session(self, request: Request, secret: str) -> tuple[Caller, NewSession | None]:
        """Sign in with an API key; return the caller and, if authentication is on, a session.

        Raises ``RequestRejected`` for an invalid key (401), a cross-site request (403) or too many
        failures (429).
        """

    async def close_session(self, request: Request, caller: Caller) -> None:
        """End the request's session, if any."""


def get_caller(request: Request) -> Caller:
    """Return the authenticated caller of a non-public route."""
    caller: Caller = request.scope[_CALLER]
    return caller


def has_caller(request: Request) -> bool:
    """Return whether a request is authenticated; one for a public route is not."""
    return _CALLER in request.scope


def get_caller_scope(request: Request) -> CallerScope:
    """Return a request's namespace and permissions."""
    return get_caller(request).scope


def scoped_to_caller[S: ScopedService](service: S) -> Callable[[Request], S]:
    """Return a function that limits a service to the namespace and permissions of a request."""
    return lambda request: service.with_scope(get_caller_scope(request))


def set_caller(request: Request, caller: Caller) -> None:
    """Attach the caller to the request."""
    request.scope[_CALLER] = caller


class _AuthHeaders(NamedTuple):
    """The values of the request headers that identify the caller and its namespace."""

    authorization: str | None
    api_key: str | None
    namespace: str | None


def _read_auth_headers(request: Request) -> _AuthHeaders:
    """Read the authentication headers in a single pass over the request's headers, for speed."""
    authorization = api_key = namespace = None
    for name, value in request.scope["headers"]:
        if name == b"authorization" and authorization is None:
            authorization = value.decode("latin-1")
        elif name == b"x-api-key" and api_key is None:
            api_key = value.decode("latin-1")
        elif name == b"tocsin-namespace" and namespace is None:
            namespace = value.decode("latin-1")
    return _AuthHeaders(authorization, api_key, namespace)


class KeyAuthenticator:
    """Authenticates by API key, JWT or session cookie."""

    auth = "on"

    def __init__(
        self,
        sign_in: SignInService,
        failures: AuthFailureLimiter | None = None,
        sso: SingleSignOn | None = None,
    ) -> None:
        self._sso = sso
        self._sign_in = sign_in
        self._failures = failures or AuthFailureLimiter()

    async def authorize(self, request: Request, permission: RoutePermission) -> Caller:
        """Authenticate a request by key or cookie, and check the route's permission."""
        headers = _read_auth_headers(request)
        owner, session, csrf = await self._authenticate(
            request, headers, during_outage=permission.during_outage
        )
        if isinstance(owner, User) and owner.must_enrol and not permission.before_enrolment:
            message = "this server requires a second factor; add an authenticator app first"
            raise RequestRejected(403, "second_factor_required", message)
        caller = _build_caller(request, headers, owner, session, csrf, permission=permission)
        if caller.user is not None and request.method not in SAFE_METHODS:
            # Otherwise a new role at the provider would redirect a program's writes.
            several = len(caller.user.roles) > 1 or caller.sees_all_namespaces
            if (
                several
                and session is None
                and not (caller.named_namespace or permission.all_namespaces)
            ):
                message = "is required, as this token has several; use --namespace or ?namespace="
                raise InvalidInput.of("namespace", message, "required")
        check_permission(caller, permission)
        return caller

    async def try_authenticate(self, request: Request) -> Caller | None:
        """Return the caller, or ``None`` if it is unknown. An outage leaves only recent keys."""
        headers = _read_auth_headers(request)
        try:
            async with asyncio.timeout(OPTIONAL_AUTH_TIMEOUT):
                owner, session, csrf = await self._authenticate(request, headers)
        except RequestRejected:
            return None
        except StoreError, TimeoutError:
            key = self._sign_in.find_recent_key(_api_key_from(headers) or "")
            return None if key is None else _build_caller(request, headers, key)
        if isinstance(owner, User) and owner.must_enrol:
            return None
        return _build_caller(request, headers, owner, session, csrf)

    async def open_session(self, request: Request, secret: str) -> tuple[Caller, NewSession | None]:
        """Verify an API key and start a browser session for it."""
        check_same_origin(request)
        await self._check_failure_limit(request, secret)
        opened = await self._sign_in.create_key_session(secret, get_client_address(request))
        if opened is None:
            raise await self._record_failure(request)
        headers, csrf = _read_auth_headers(request), csrf_token(opened.token)
        return _build_caller(request, headers, opened.key, opened.session, csrf), opened

    async def close_session(self, request: Request, caller: Caller) -> None:
        """End the session that a request was made with."""
        owner = caller.key or caller.user
        if owner is not None and caller.session is not None:
            await self._sign_in.end_session(owner, caller.session, get_client_address(request))

    async def _check_failure_limit(self, request: Request, secret: str) -> None:
        """Raise ``RequestRejected`` (429) if the address sent too many invalid keys."""
        address = get_client_address(request)
        if not self._failures.may_be_limited(address) or self._sign_in.is_cached(secret):
            return
        wait = await self._failures.retry_after(address)
        if wait:
            raise RequestRejected(
                429,
                "too_many_failures",
                f"too many invalid keys from your address; try again in {wait} s",
                headers={"Retry-After": str(wait)},
            )

    async def _record_failure(self, request: Request) -> RequestRejected:
        """Count an invalid key and return the 401 error."""
        address = get_client_address(request)
        await self._failures.record_failure(address)
        log.warning("auth.refused", address=address, path=request.url.path[:200])
        return unauthorized_error("this key is invalid, expired or revoked")

    async def _authenticate(
        self, request: Request, headers: _AuthHeaders, *, during_outage: bool = False
    ) -> tuple[ApiKey | User, Session | None, str | None]:
        secret = _api_key_from(headers)
        if secret is not None:
            if self._sso is not None and secret.startswith("ey") and secret.count(".") == 2:
                try:
                    return await self._sso.user_from_jwt(secret), None, None
                except SsoError as error:
                    raise sso_error_to_http(request, error) from None
            if len(secret) > MAX_SECRET:
                raise await self._record_failure(request)
            await self._check_failure_limit(request, secret)
            find = (
                self._sign_in.authenticate_with_fallback
                if during_outage
                else self._sign_in.authenticate_key
            )
            key = await find(secret)
            if key is None:
                raise await self._record_failure(request)
            return key, None, None
        token = read_cookie(request, COOKIE)
        if token is None:
            raise unauthorized_error(
                "authentication is required: send a key as `Authorization: Bearer KEY` or "
                "`X-API-Key: KEY`, or sign in"
            )
        owner: ApiKey | User | None
        owner, session = await self._sign_in.authenticate_session(token) or (None, None)
        if owner is None and session and session.identity and self._sso is not None:
            owner = self._sso.user_from_session(Identity.decode(session.identity))
        if owner is None:
            raise unauthorized_error("the session has ended; sign in again")
        csrf = csrf_token(token)
        if request.method not in SAFE_METHODS:
            check_same_origin(request)
            provided = request.headers.get(CSRF_HEADER, "")
            if not hmac.compare_digest(provided.encode(), csrf.encode()):
                raise RequestRejected(
                    403,
                    "csrf",
                    "changes in a session require the header Tocsin-CSRF with the csrf_token of "
                    "GET /api/v1/session",
                )
        return owner, session, csrf


def anonymous_caller(request: Request) -> Caller:
    """Return the caller used when authentication is off."""
    return _build_caller(request, _read_auth_headers(request), None)


def check_permission(caller: Caller, permission: RoutePermission) -> None:
    """Raise ``Forbidden`` if the caller lacks the route's permission."""
    grant = caller.grant
    for action in (permission.action, permission.also):
        if action is None or grant.allows(action):
            continue
        limited = "" if grant.actions is None else ", limited to some actions"
        if caller.user is not None:
            raise Forbidden(
                f"requires the {action.value} permission; {caller.user.name} has the "
                f"role {grant.role.value} in the namespace {grant.namespace}{limited}"
            )
        raise Forbidden(
            f"requires the {action.value} permission; this key has the role "
            f"{grant.role.value}{limited}"
        )
    if permission.all_tags and grant.tags is not None:
        raise Forbidden(
            f"requires a {'role' if caller.user else 'key'} that is not limited by tags"
        )
    if permission.all_namespaces and not grant.all_namespaces:
        if caller.user is not None:
            raise Forbidden(f"requires a role in all namespaces; {caller.user.name} has none")
        raise Forbidden("requires a key for all namespaces")


def sso_error_to_http(request: Request, error: SsoError) -> RequestRejected:
    """Log a failure of single sign-on and return its HTTP error."""
    log.warning(
        "oidc.rejected", address=get_client_address(request), error=str(error), **error.details
    )
    if isinstance(error, InvalidToken):
        return RequestRejected(401, error.code, str(error), headers=_CHALLENGE)
    # A follower would take 503 for a failure of the leader.
    return RequestRejected(403 if isinstance(error, NoRole) else 502, error.code, str(error))


def read_api_key(request: Request) -> str | None:
    """Return the API key from the request headers, if any.

    Raises ``RequestRejected`` if ``Authorization`` is malformed or contradicts ``X-API-Key``.
    """
    return _api_key_from(_read_auth_headers(request))


def read_credential(request: Request) -> str | None:
    """Return the request's API key, or else its session token.

    Raises ``RequestRejected`` if the key headers are malformed or contradict each other.
    """
    headers = _read_auth_headers(request)
    secret = _api_key_from(headers)
    return read_cookie(request, COOKIE) if secret is None else secret


def _api_key_from(headers: _AuthHeaders) -> str | None:
    provided, other = headers.authorization, headers.api_key
    if provided is None:
        return other
    scheme, _, secret = provided.partition(" ")
    if scheme.lower() != "bearer" or not secret.strip():
        raise unauthorized_error("the only kind of Authorization here is `Bearer KEY`")
    secret = secret.strip()
    if other is not None and other != secret:
        raise unauthorized_error("Authorization and X-API-Key carry different keys; send one")
    return secret


def get_client_address(request: Request) -> str:
    """Return the client address, as reported by trusted proxies."""
    # Truncated because it is stored, and a proxy may forward any value.
    client = request.scope.get("client")
    return "local" if client is None else str(client[0])[:MAX_ADDRESS]


def unauthorized_error(detail: str) -> RequestRejected:
    """Build a 401 error."""
    return RequestRejected(401, "unauthorized", detail, headers=_CHALLENGE)


def check_same_origin(request: Request) -> None:
    """Raise ``RequestRejected`` (403) for a cross-site browser request."""
    site, origin = request.headers.get("sec-fetch-site"), request.headers.get("origin")
    # The browser's verdict is independent of proxies, but it sends none over plain HTTP.
    if site == "same-origin":
        return
    message = "cross-site requests cannot make changes"
    if site not in {None, "none"}:
        raise RequestRejected(403, "cross_site", message)
    # Schemes are not compared: they differ behind a TLS-terminating proxy.
    host, public_url = request.headers.get("host", "").lower(), request.app.state.public_url
    if origin is not None and _origin_host(origin) not in {host, _origin_host(public_url) or host}:
        raise RequestRejected(
            403,
            "cross_site",
            f"{message}: Origin is {origin[:200]!r} and Host is {host[:200]!r}; behind a proxy, "
            "set TOCSIN_PUBLIC_URL to the address in the browser",
        )


def _origin_host(origin: str) -> str | None:
    try:
        return urlsplit(origin).netloc.lower() or None
    except ValueError:  # a bracket that does not close
        return None


def _build_caller(
    request: Request,
    headers: _AuthHeaders,
    owner: ApiKey | User | None,
    session: Session | None = None,
    csrf: str | None = None,
    *,
    permission: RoutePermission = _ANY_KEY,
) -> Caller:
    named = _read_namespace(request, headers.namespace)
    key, user = (None, owner) if isinstance(owner, User) else (owner, None)
    actor = ANONYMOUS if owner is None else owner.actor
    if user is None:
        grant = UNLIMITED if key is None else key.grant
    else:
        is_global = permission.all_namespaces and ALL_NAMESPACES in user.roles
        where = ALL_NAMESPACES if is_global else named
        grant = user.grant_for(where, permission.action or Action.READ)
    if named is None:
        namespace = DEFAULT_NAMESPACE if grant.all_namespaces else grant.namespace
    elif not is_namespace(named):
        raise InvalidInput.of(
            "namespace",
            "must start with a-z or 0-9, then up to 62 of a-z, 0-9, '.', '_' and '-'",
            "pattern",
        )
    elif not grant.allows_namespace(named):
        raise NotFound(f"there is no namespace {named!r}")
    else:
        namespace = named
    return Caller(
        scope=CallerScope(
            namespace=namespace,
            grant=grant,
            actor=actor,
            address=get_client_address(request),
            key=key,
            user=user,
        ),
        session=session,
        csrf=csrf,
        named_namespace=named is not None,
    )


def _read_namespace(request: Request, header: str | None) -> str | None:
    query: bytes = request.scope["query_string"]
    # The parameter name may be percent-encoded, and may have no value.
    if b"namespace" not in query and b"%" not in query:
        return header
    provided = [value for name, value in _parse_query(query) if name == "namespace"]
    names = {*provided, *([] if header is None else [header])}
    if len(names) > 1:
        raise InvalidInput.of("namespace", "is given twice with different values", "conflict")
    return names.pop() if names else None


def _parse_query(query: bytes) -> list[tuple[str, str]]:
    try:
        return parse_qsl(query.decode("latin-1"), keep_blank_values=True, max_num_fields=200)
    except ValueError:
        return []  # the route rejects too many parameters
