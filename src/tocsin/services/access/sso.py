"""Single sign-on: validates the provider's tokens and maps their claims to users."""

import hmac
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any
from urllib.parse import urlsplit

import msgspec
import structlog
from joserfc import jws, jwt
from joserfc.errors import BadSignatureError, InvalidKeyIdError, JoseError

from tocsin.domain.access.people import person_id
from tocsin.domain.access.sso_role_rules import (
    Claims,
    RoleRule,
    claim_values,
    has_verified_email,
    roles_for,
)
from tocsin.domain.access.sso_users import Identity, User
from tocsin.domain.instant import Millis
from tocsin.services.access.authentication import SignInService
from tocsin.services.access.directory import Directory
from tocsin.services.access.oidc_provider import OidcProvider
from tocsin.services.access.random_secrets import new_token
from tocsin.services.access.sso_errors import InvalidToken, NoRole, ProviderUnavailable
from tocsin.services.access.sso_role_changes import SsoRoleChanges

log = structlog.stdlib.get_logger("tocsin.oidc")

MAX_NAME = 255
"""The longest subject (OpenID Connect Core, section 2), and the longest name that is kept."""

MAX_LOGGED = 50
"""How many names of claims, and values of one claim, a refusal logs."""

_GROUPS_OMITTED = "the provider omitted their groups, as there are too many; use app roles instead"
_LOGGED_CLAIMS = ("iss", "sub", "aud", "azp", "exp", "nbf", "iat")


class _JwsRegistry(jws.JWSRegistry):
    max_header_length = 16_384  # Some providers include their certificate chain.


_REGISTRY = _JwsRegistry(
    algorithms=[f"{family}{bits}" for family in ("RS", "PS", "ES") for bits in (256, 384, 512)],
    strict_check_header=False,
)


@dataclass(frozen=True, kw_only=True, slots=True)
class TokenIssuer:
    """A provider whose JWTs programs may send, if they are for one of the audiences."""

    provider: OidcProvider
    audiences: Sequence[str]


@dataclass(frozen=True, kw_only=True, slots=True)
class SingleSignOn:
    """Authenticates browsers and bearer tokens; failures raise an ``SsoError``."""

    provider: OidcProvider
    """The main provider, at which browsers sign in."""
    sessions: SignInService
    rules: Sequence[RoleRule]
    token_issuers: Mapping[str, TokenIssuer]
    """By ``iss``. If empty, no bearer token is accepted."""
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
        issuer = TokenIssuer(provider=self.provider, audiences=[self.provider.client_id])
        claims = await self._validate_jwt(
            str(tokens.get("id_token")),
            {self.provider.issuer: issuer},
            nonce={"essential": True, "value": _derive_from_verifier(verifier, "nonce")},
            azp={"value": self.provider.client_id},
        )
        claim_sets = [claims]
        try:
            # Many providers return groups and names only here.
            more = await self.provider.userinfo(str(tokens.get("access_token")))
        except ProviderUnavailable as error:
            if not any(rule.matches(claim_sets) for rule in self._rules_for(claims["iss"])):
                raise
            log.warning("oidc.userinfo_failed", error=str(error))
            return await self.start_session(claim_sets, address, is_partial=True)
        if more.get("sub") == claims["sub"]:
            return await self.start_session([claims, more], address)
        return await self.start_session(claim_sets, address, is_partial=bool(more))

    async def start_session(
        self, claim_sets: Sequence[Claims], address: str, *, is_partial: bool = False
    ) -> str:
        """Sign in the person whom validated claims describe; return the session's token.

        Claims that are known to be partial decide the session's roles, but demote nobody.
        """
        sessions = self.sessions
        directory = Directory(sessions.store, self.user_from_session)
        changes = SsoRoleChanges(directory=directory, now=self.now, new_id=sessions.new_id)
        # Somebody who is refused for having no role left is demoted too.
        identity = self._identify(claim_sets)
        is_partial = is_partial or _lacks_groups(claim_sets, self._rules_for(identity.issuer))
        known = await changes.apply(identity, is_partial=is_partial)
        identity = msgspec.structs.replace(known, conditions=identity.conditions)
        sessions.forget_sessions()
        user = self._require_role(identity, claim_sets)
        return await sessions.create_user_session(
            user, identity, self.session_lifetime, address, known=known
        )

    async def user_from_jwt(self, token: str) -> User:
        """Validate a bearer JWT, and return the user whom it identifies."""
        if not self.token_issuers:
            raise InvalidToken("this server accepts JWTs only if TOCSIN_OIDC_AUDIENCE is set")
        claim_sets = [await self._validate_jwt(token, self.token_issuers)]
        return self._require_role(self._identify(claim_sets), claim_sets)

    def user_from_session(self, identity: Identity) -> User | None:
        """Return the user of a session, unless the settings no longer grant them a role."""
        user = replace(self._user(identity), person_id=person_id(identity))
        return user if user.roles and identity.issuer == self.provider.issuer else None

    async def _validate_jwt(
        self, token: str, issuers: Mapping[str, TokenIssuer], **expected: jwt.ClaimsOption
    ) -> Claims:
        required = jwt.JWTClaimsRegistry(
            now=self.now() // 1_000,
            leeway=self.clock_skew // 1_000,
            sub={"essential": True},
            exp={"essential": True},
            **expected,
        )
        claims: dict[str, Any] = {}
        try:
            # The signature is checked last, so that foreign tokens cause no fetch of keys.
            parts = jws.extract_compact(token.encode(), registry=_REGISTRY)
            _REGISTRY.get_alg(parts.headers()["alg"])
            claims = msgspec.json.decode(parts.payload, type=dict[str, Any])
            provider = _require_issuer_and_audience(claims, issuers)
            required.validate(claims)
            try:
                jwt.decode(token, await provider.keys(), registry=_REGISTRY)
            except InvalidKeyIdError, BadSignatureError:  # The keys may have been rotated.
                jwt.decode(token, await provider.keys(reload=True), registry=_REGISTRY)
        except JoseError as error:
            reason = (error.description or error.error).encode(errors="replace").decode()
            received = {name: claims[name] for name in _LOGGED_CLAIMS if name in claims}
            raise InvalidToken(
                f"the token was rejected: {reason:.200}",
                received=f"{received!r:.500}",
                now=self.now() // 1_000,
            ) from None
        except ValueError, TypeError, RecursionError, msgspec.DecodeError:
            raise InvalidToken("the token is not a signed JWT") from None
        if not _is_printable_name(claims["sub"]):
            raise InvalidToken(f"the token's 'sub' is not up to {MAX_NAME} printable characters")
        return claims

    def _rules_for(self, issuer: str) -> list[RoleRule]:
        return [rule for rule in self.rules if rule.applies_to(issuer, main=self.provider.issuer)]

    def _identify(self, claim_sets: Sequence[Claims]) -> Identity:
        """Return who the claims describe."""
        issuer, subject = claim_sets[0]["iss"], claim_sets[0]["sub"]
        names = (
            claims.get(claim, "")
            for claim in ("email", "preferred_username", "name", "sub")
            for claims in claim_sets
            if claim != "email" or claims.get("email_verified") not in (False, "false")
        )
        name, rules = next(filter(_is_printable_name, names)), self._rules_for(issuer)
        if issuer != self.provider.issuer:
            # Another issuer must not be able to appear as one of the main issuer's users.
            subject, name = f"{issuer}#{subject}", f"{name} ({urlsplit(issuer).netloc})"
        conditions = frozenset(rule.condition for rule in rules if rule.matches(claim_sets))
        addressed = [claims for claims in claim_sets if _is_printable_name(claims.get("email"))]
        best = max(addressed, key=has_verified_email) if addressed else {}
        return Identity(
            issuer=issuer,
            subject=subject,
            name=name,
            conditions=conditions,
            email=str(best.get("email", "")),
            email_verified=has_verified_email(best),
        )

    def _require_role(self, identity: Identity, claim_sets: Sequence[Claims]) -> User:
        """Return the user; raises ``NoRole`` if their claims match no rule."""
        rules = self._rules_for(identity.issuer)
        if not identity.conditions:
            raise _no_role_error(identity.name, claim_sets, rules)
        if _lacks_groups(claim_sets, rules):
            log.warning("oidc.groups_omitted", user=identity.name, reason=_GROUPS_OMITTED)
        return self._user(identity)

    def _user(self, identity: Identity) -> User:
        rules = self._rules_for(identity.issuer)
        kept = (rule for rule in rules if rule.namespace not in identity.removed_from)
        roles = roles_for(kept, identity.conditions)
        return User(subject=identity.subject, name=identity.name, roles=roles)


def _require_issuer_and_audience(
    claims: Claims, issuers: Mapping[str, TokenIssuer]
) -> OidcProvider:
    """Return the provider whose keys must have signed a token; raises ``InvalidToken``."""

    def refusal(claim: str, received: object, expected: Sequence[str]) -> InvalidToken:
        return InvalidToken(
            f"the token's {claim!r} is {received!r:.300}, which this server does not accept; "
            "its log lists the accepted values",
            claim=claim,
            received=f"{received!r:.300}",
            expected=list(expected),
        )

    name = claims.get("iss")
    if not isinstance(name, str) or name not in issuers:
        raise refusal("iss", name, [*issuers])
    # Cognito's access tokens have no audience.
    claim = "client_id" if "aud" not in claims and claims.get("token_use") == "access" else "aud"
    if set(claim_values(claims, claim)).isdisjoint(issuers[name].audiences):
        raise refusal(claim, claims.get(claim), issuers[name].audiences)
    return issuers[name].provider


def _lacks_groups(claim_sets: Sequence[Claims], rules: Sequence[RoleRule]) -> bool:
    """Whether a rule tests groups that the provider left out (Entra ID's group overage)."""
    return any(
        claims.get("hasgroups") or claim_values(claims, "_claim_names.groups")
        for claims in claim_sets
    ) and any(condition.claim == "groups" for rule in rules for condition in rule.conditions)


def _no_role_error(name: str, claim_sets: Sequence[Claims], rules: Sequence[RoleRule]) -> NoRole:
    claims = {claim: value for claim_set in claim_sets for claim, value in claim_set.items()}
    tested = {condition.claim for rule in rules for condition in rule.conditions}
    emails = [
        condition for rule in rules for condition in rule.conditions if condition.claim == "email"
    ]
    if _lacks_groups(claim_sets, rules):
        reason = _GROUPS_OMITTED
    elif not has_verified_email(claims) and any(
        email.accepts(str(claims.get("email"))) for email in emails
    ):
        reason = "the provider does not confirm their address with email_verified or xms_edov"
    else:
        reason = "an administrator can add a rule to TOCSIN_OIDC_ROLES"
    return NoRole(
        f"{name} has no role on this server; {reason}",
        claims=sorted(claims)[:MAX_LOGGED],
        received={claim: claim_values(claims, claim)[:MAX_LOGGED] for claim in sorted(tested)},
        expected=[rule.condition for rule in rules],
    )


def _derive_from_verifier(verifier: str, purpose: str) -> str:
    return hmac.new(verifier.encode(), purpose.encode(), "sha256").hexdigest()


def _is_printable_name(value: object) -> bool:
    return isinstance(value, str) and 0 < len(value) <= MAX_NAME and value.isprintable()
