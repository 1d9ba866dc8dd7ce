"""Build the cache of external secrets from the settings."""

from tocsin.domain.extras import require_extra
from tocsin.domain.secrets.external_sources import parse_source_rules
from tocsin.node.external_secret_settings import ExternalSecretSettings
from tocsin.services.secrets.external import ExternalSecrets
from tocsin.services.secrets.external_readers import FileReader, SecretReader


def make_external_secrets(settings: ExternalSecretSettings) -> ExternalSecrets:
    """Build the cache of external secrets; raises ``MissingExtra`` if a library is missing."""
    rules = parse_source_rules(settings.secret_sources)
    readers: dict[str, SecretReader] = {"file": FileReader()} if rules else {}
    if settings.vault_url:
        require_extra("vault", "hvac")
        from tocsin.services.secrets.hashicorp_vault import VaultReader

        readers["vault"] = VaultReader(
            url=settings.vault_url,
            method=settings.vault_auth,
            mount=settings.vault_auth_mount,
            role=settings.vault_role,
            secret=settings.vault_credential,
            secret_file=settings.vault_credential_file,
            namespace=settings.vault_namespace,
            ca=settings.vault_ca,
        )
    return ExternalSecrets(
        rules,
        readers,
        refresh=settings.secret_refresh / 1_000,
        max_stale=settings.secret_max_stale / 1_000,
    )
