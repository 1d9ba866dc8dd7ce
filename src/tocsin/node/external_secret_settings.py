"""The settings of external secrets."""

from typing import Annotated, Literal, Self

from pydantic import AfterValidator, BaseModel, Field, model_validator

from tocsin.domain.secrets.external_sources import parse_source_rules
from tocsin.node import setting_checks as checks
from tocsin.node.setting_types import COMMAS, Duration


class ExternalSecretSettings(BaseModel):
    """The settings for reading secrets from HashiCorp Vault and from files."""

    # --- External secrets
    secret_sources: Annotated[str, checks.parsed_by(parse_source_rules), COMMAS] = Field(
        "",
        description="Which namespace may read secrets from which path, separated by commas. For "
        "example, `shop=vault:secret/data/shop` allows one path in Vault for the namespace "
        "`shop`, and `*=file:/run/secrets/{namespace}` gives each namespace its own directory.",
    )
    secret_refresh: Duration = Field(
        60_000,
        ge=500,
        le=86_400_000,
        description="How often the secrets are read again from Vault or their files.",
    )
    secret_max_stale: Duration = Field(
        3_600_000,
        ge=0,
        le=30 * 86_400_000,
        description="How long a secret's last value stays in use while its source has an "
        "outage. Alert channels use it for longer. A deleted or forbidden secret is not used.",
    )
    vault_url: Annotated[str, AfterValidator(checks.validate_public_url)] = Field(
        "", description="URL of HashiCorp Vault."
    )
    vault_auth: Literal["token", "approle", "kubernetes"] = Field(
        "token", description="How the node logs in to Vault."
    )
    vault_auth_mount: str = Field(
        "",
        description="The path at which that login method is mounted in Vault. The default is the "
        "method's name.",
    )
    vault_role: str = Field(
        "", description="The role ID for `approle`, or the name of the role for `kubernetes`."
    )
    vault_credential: str | None = Field(
        None, repr=False, description="The Vault token for `token`, or the secret ID for `approle`."
    )
    vault_credential_file: str | None = Field(
        None,
        description="A file with the token or secret ID, which is read at each login. For "
        "`kubernetes`, the default is the pod's service account token.",
    )
    vault_namespace: str = Field(
        "",
        description="The namespace in Vault Enterprise, which is unrelated to Tocsin's namespaces.",
    )
    vault_ca: str | None = Field(
        None, description="A PEM file with the certificate authority of Vault."
    )

    @model_validator(mode="after")
    def _check_vault(self) -> Self:
        kinds = {rule.kind for rule in parse_source_rules(self.secret_sources)}
        if bool(self.vault_url) != ("vault" in kinds):
            raise ValueError("Vault needs both vault_url and a vault: rule in secret_sources")
        if not self.vault_url:
            return self
        if self.vault_auth != "token" and not self.vault_role:
            raise ValueError(f"vault_auth={self.vault_auth} needs vault_role")
        given = bool(self.vault_credential), bool(self.vault_credential_file)
        if all(given) or not (any(given) or self.vault_auth == "kubernetes"):
            raise ValueError("Vault needs either vault_credential or vault_credential_file")
        return self
