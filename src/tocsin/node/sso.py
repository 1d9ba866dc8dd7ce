"""Build the single sign-on service from the settings."""

from typing import TYPE_CHECKING

import structlog

from tocsin.domain.access.shared_issuers import SharedIssuer, find_open_issuer
from tocsin.domain.access.sso_role_rules import (
    RoleRule,
    parse_role_rules,
    why_never_matches,
)
from tocsin.domain.components.problem import SSO_RULE_REFUSED, Problem
from tocsin.engine.clock import Clock
from tocsin.node.setting_checks import split_commas
from tocsin.node.settings import Settings
from tocsin.node.sso_settings import parse_token_issuers
from tocsin.services.access.authentication import SignInService

if TYPE_CHECKING:
    from tocsin.services.access.sso import SingleSignOn

log = structlog.stdlib.get_logger("tocsin.oidc")


def check_role_rules(settings: Settings) -> list[Problem]:
    """Return a problem for each rule that is refused. The node starts without these rules."""
    if settings.auth == "off":
        return []
    return [
        SSO_RULE_REFUSED.problem(
            str(rule),
            cause=f"The rule is not in force, because it would admit strangers on {shared.name}",
            remedy="In TOCSIN_OIDC_ROLES, add a condition that names the owner in full, such as "
            f"`&& {shared.example}=NAME`, and restart each node. If the rule was in force before, "
            "look for strangers in `tocsin audit`.",
        )
        for rule in parse_role_rules(settings.oidc_roles)
        if (shared := _find_open_issuer(rule, settings))
    ]


def _find_open_issuer(rule: RoleRule, settings: Settings) -> SharedIssuer | None:
    main = settings.oidc_issuer
    for issuer in (main, *parse_token_issuers(settings.oidc_token_issuers)):
        if rule.applies_to(issuer, main=main) and (shared := find_open_issuer(rule, issuer)):
            return shared
    return None


def make_sso(settings: Settings, sessions: SignInService, clock: Clock) -> SingleSignOn | None:
    """Build single sign-on. Its libraries are imported only if it is configured."""
    if not settings.oidc_issuer or settings.auth == "off":
        return None
    from tocsin.client.tls import default_context
    from tocsin.services.access.oidc_provider import OidcProvider
    from tocsin.services.access.sso import SingleSignOn, TokenIssuer

    tls = default_context()
    main = OidcProvider(
        issuer=settings.oidc_issuer,
        client_id=settings.oidc_client_id,
        client_secret=settings.oidc_client_secret,
        client_auth=settings.oidc_client_auth,
        scopes=settings.oidc_scopes,
        redirect_uri=f"{settings.public_url}/sign-in",
        tls=tls,
        monotonic=clock.monotonic,
    )
    audiences = {main.issuer: [*split_commas(settings.oidc_audience)]}
    for issuer, more in parse_token_issuers(settings.oidc_token_issuers).items():
        audiences.setdefault(issuer, []).extend(more)
    rules = []
    for rule in parse_role_rules(settings.oidc_roles):
        if shared := _find_open_issuer(rule, settings):
            log.error(
                "oidc.rule_refused", rule=str(rule), reason=f"it admits strangers on {shared.name}"
            )
            continue
        rules.append(rule)
        if reason := why_never_matches(rule, [*audiences]):
            log.warning("oidc.rule_never_matches", rule=str(rule), reason=reason)
    return SingleSignOn(
        provider=main,
        sessions=sessions,
        rules=rules,
        token_issuers={
            issuer: TokenIssuer(
                provider=main
                if issuer == main.issuer
                else OidcProvider(issuer=issuer, tls=tls, monotonic=clock.monotonic),
                audiences=accepted,
            )
            for issuer, accepted in audiences.items()
            if accepted
        },
        clock_skew=settings.oidc_clock_skew,
        session_lifetime=settings.oidc_session_lifetime,
        now=clock.now,
    )
