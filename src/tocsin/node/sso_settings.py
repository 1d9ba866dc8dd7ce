"""The settings of single sign-on."""

from typing import Annotated, Self
from urllib.parse import urlsplit

from pydantic import BaseModel, Field, field_validator, model_validator

from tocsin.domain.networks import is_loopback_host
from tocsin.domain.users import parse_role_rules
from tocsin.node import setting_checks as checks
from tocsin.node.setting_types import Duration


class SsoSettings(BaseModel):
    """The settings of single sign-on with OpenID Connect."""

    # --- Single sign-on
    oidc_issuer: str = Field("", description="Issuer URL of the OpenID provider, as in its tokens.")
    oidc_client_id: str = Field("", description="Client ID for the web UI. Needs `public_url`.")
    oidc_client_secret: str | None = Field(
        None, repr=False, description="Client secret, unless the client is public."
    )
    oidc_scopes: str = Field("openid profile email", description="Scopes that a sign-in requests.")
    oidc_audience: str = Field(
        "", description="Audience of JWTs that programs send. If unset, programs need API keys."
    )
    oidc_roles: Annotated[str, checks.parsed_by(parse_role_rules)] = Field(
        "",
        description="Comma-separated rules `ROLE@NAMESPACE:CLAIM=VALUE`. Users who match none "
        "have no access.",
    )
    oidc_clock_skew: Duration = Field(
        60_000, ge=0, le=600_000, description="Tolerance for the times in a token."
    )
    oidc_session_lifetime: Duration = Field(
        8 * 3_600_000,
        ge=60_000,
        le=30 * 86_400_000,
        description="How long a browser stays signed in without returning to the provider.",
    )

    @field_validator("oidc_issuer")
    @classmethod
    def _check_issuer(cls, text: str) -> str:
        url = urlsplit(checks.validate_public_url(text))
        if url.scheme == "http" and not is_loopback_host(url.hostname or ""):
            raise ValueError("must be an https URL, unless its host is a loopback address")
        return text

    @model_validator(mode="after")
    def _check_sso(self) -> Self:
        needed = (self.oidc_issuer, self.oidc_roles, self.oidc_client_id or self.oidc_audience)
        if any(needed) and not all(needed):
            raise ValueError(
                "single sign-on needs oidc_issuer, oidc_roles, and oidc_client_id or oidc_audience"
            )
        return self
