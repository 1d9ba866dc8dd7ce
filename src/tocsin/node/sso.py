"""Build the single sign-on service from the settings."""

from typing import TYPE_CHECKING

from tocsin.domain.users import parse_role_rules
from tocsin.engine.clock import Clock
from tocsin.node.settings import Settings
from tocsin.services.access.sign_in import SignInService

if TYPE_CHECKING:
    from tocsin.services.access.sso import SingleSignOn


def make_sso(settings: Settings, sessions: SignInService, clock: Clock) -> "SingleSignOn | None":
    """Build single sign-on. Its libraries are imported only if it is configured."""
    if not settings.oidc_issuer or settings.auth == "off":
        return None
    from tocsin.client.tls import default_context
    from tocsin.services.access.oidc_provider import OidcProvider
    from tocsin.services.access.sso import SingleSignOn

    return SingleSignOn(
        provider=OidcProvider(
            issuer=settings.oidc_issuer,
            client_id=settings.oidc_client_id,
            client_secret=settings.oidc_client_secret,
            scopes=settings.oidc_scopes,
            redirect_uri=f"{settings.public_url}/sign-in",
            tls=default_context(),
            monotonic=clock.monotonic,
        ),
        sessions=sessions,
        rules=parse_role_rules(settings.oidc_roles),
        audience=settings.oidc_audience,
        clock_skew=settings.oidc_clock_skew,
        session_lifetime=settings.oidc_session_lifetime,
        now=clock.now,
    )
