"""Single sign-on: validates the provider's tokens and maps their claims to users."""

import hmac
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import msgspec
import structlog
from joserfc import jws, jwt
from joserfc.errors import BadSignatureError, InvalidKeyIdError, JoseError

from tocsin.domain.instant import Millis
from tocsin.domain.users import RoleRule, User, roles_for
from tocsin.services.access.oidc_provider import OidcProvider
from tocsin.services.access.random_secrets import new_token
from tocsin.services.access.sign_in import SignInService
from tocsin.services.access.sso_errors import InvalidToken, NoRole, ProviderUnavailable

log = structlog.stdlib.get_logger("tocsin.oidc")

MAX_NAME = 255
"""The longest subject (OpenID Connect Core, section 2), and the longest name that is kept."""


class _JwsRegistry(jws.JWSRegistry):
    max_header_length = 16_384  # Some providers include their certificate chain.


_REGISTRY = _JwsRegistry(
    algorithms=[f"{family}{bits}" for family in ("RS", "PS", "ES") for bits in (256, 384, 512)],
    strict_check_header=False,
)


class _Identity(msgspec.Struct):
    """The user stored in a session, without roles, which are recomputed on each request."""

    issuer: str
    subject: str
    name: str
    conditions: set[str]


@dataclass(frozen=True, kw_only=True, slots=True)
class SingleSignOn:
    """Authenticates browsers and bearer tokens; failures raise an ``SsoError``."""

    provider: OidcProvider
    sessions: SignInService
    rules: Sequence[RoleRule]
    audience: str
    """The audience of bearer tokens. If empty, none is accepted."""
    clock_skew: Millis
    session_lifetime: Millis
    now: Callable[[], Millis]

    async def begin_sign_in(self) -> tuple[str, str, str]:
        """Return the authorization URL, its state, and the PKCE verifier for the browser to keep.

        State and nonce derive from the verifier, so any node can complete the sign-in.
        """
        verifier = new_token()
        state, nonce = (
            _derive_from_verifier(verifier, "state"),
            _derive_from_verifier(verifier, "nonce"),
        )
        url = await self.provider.authorization_url(state=state, nonce=nonce, verifier=verifier)
        return url, state, verifier

    async def complete_sign_in(self, *, code: str, state: str, verifier: str, address: str) -> str:
        """Redeem an authorization code and return the token of a new session."""
        if not verifier or not hmac.compare_digest(state, _derive_from_verifier(verifier, "state")):
            raise InvalidToken(
                "this sign-in has expired or was started elsewhere; "
                f"start again at {self.provider.redirect_uri}"
            )
        tokens = await self.provider.exchange_code(code, verifier)
        claims = await self._validate_jwt(
            str(tokens.get("id_token")),
            self.provider.client_id,
            nonce={"essential": True, "value": _derive_from_verifier(verifier, "nonce")},
            azp={"value": self.provider.client_id},
        )
        identity = self._identity_from_claims(claims)
        try:
            # Many providers return groups and names only here.
            more = await self.provider.userinfo(str(tokens.get("access_token")))
        except ProviderUnavailable as error:
            if not identity.conditions:
                raise
            log.warning("oidc.userinfo_failed", error=str(error))
        else:
            if more.get("sub") == identity.subject:
                identity = self._identity_from_claims(claims, more)
        return await self.sessions.create_sso_session(
            self._require_user(identity),
            identity=msgspec.json.encode(identity).decode(),
            lifetime=self.session_lifetime,
            address=address,
        )

    async def user_from_jwt(self, token: str) -> User:
        """Validate a bearer JWT, and return the user whom it identifies."""
        if not self.audience:
            raise InvalidToken("this server accepts JWTs only if TOCSIN_OIDC_AUDIENCE is set")
        return self._require_user(
            self._identity_from_claims(await self._validate_jwt(token, self.audience))
        )

    def user_from_session(self, identity: str) -> User | None:
        """Return the user of a session, unless the settings no longer grant them a role."""
        return self._user_with_roles(msgspec.json.decode(identity, type=_Identity))

    async def _validate_jwt(
        self, token: str, audience: str, **expected: jwt.ClaimsOption
    ) -> dict[str, Any]:
        required = jwt.JWTClaimsRegistry(
            now=self.now() // 1_000,
            leeway=self.clock_skew // 1_000,
            iss={"essential": True, "value": self.provider.issuer},
            aud={"essential": True, "value": audience},
            sub={"essential": True},
            exp={"essential": True},
            **expected,
        )
        try:
            # The signature is checked last, so that foreign tokens cause no fetch of keys.
            parts = jws.extract_compact(token.encode(), registry=_REGISTRY)
            _REGISTRY.get_alg(parts.headers()["alg"])
            claims = msgspec.json.decode(parts.payload, type=dict[str, Any])
            required.validate(claims)
            try:
                jwt.decode(token, await self.provider.keys(), registry=_REGISTRY)
            except (InvalidKeyIdError, BadSignatureError):  # The keys may have been rotated.
                jwt.decode(token, await self.provider.keys(reload=True), registry=_REGISTRY)
        except JoseError as error:
            reason = (error.description or error.error).encode(errors="replace").decode()
            raise InvalidToken(f"the token was rejected: {reason:.200}") from None
        except (ValueError, TypeError, RecursionError, msgspec.DecodeError):
            raise InvalidToken("the token is not a signed JWT") from None
        if not _is_printable_name(claims["sub"]):
            raise InvalidToken(f"the token's 'sub' is not up to {MAX_NAME} printable characters")
        return claims

    def _identity_from_claims(self, *claim_sets: dict[str, Any]) -> _Identity:
        names = (
            claims.get(claim, "")
            for claim in ("email", "preferred_username", "name", "sub")
            for claims in claim_sets
            if claim != "email" or claims.get("email_verified") not in (False, "false")
        )
        return _Identity(
            issuer=self.provider.issuer,
            subject=claim_sets[0]["sub"],
            name=next(filter(_is_printable_name, names)),
            conditions={
                rule.condition for rule in self.rules if any(map(rule.matches, claim_sets))
            },
        )

    def _user_with_roles(self, identity: _Identity) -> User | None:
        roles = roles_for(self.rules, identity.conditions)
        if not roles or identity.issuer != self.provider.issuer:
            return None
        return User(subject=identity.subject, name=identity.name, roles=roles)

    def _require_user(self, identity: _Identity) -> User:
        user = self._user_with_roles(identity)
        if user is None:
            raise NoRole(
                f"{identity.name} has no role on this server; "
                "an administrator can add a rule to TOCSIN_OIDC_ROLES"
            )
        return user


def _derive_from_verifier(verifier: str, purpose: str) -> str:
    return hmac.new(verifier.encode(), purpose.encode(), "sha256").hexdigest()


def _is_printable_name(value: object) -> bool:
    return isinstance(value, str) and 0 < len(value) <= MAX_NAME and value.isprintable()
