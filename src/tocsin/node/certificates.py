"""The checks of the certificates that a node holds: in its files, in credentials and in secrets."""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from urllib.parse import parse_qsl

from msgspec.structs import replace

from tocsin.domain.components.certificates import Validity, check_certificate
from tocsin.domain.components.problem import CERTIFICATE_EXPIRING, Problem
from tocsin.domain.instant import MINUTE, Millis
from tocsin.node.settings import Settings
from tocsin.node.tls import ServerTls
from tocsin.services.secrets.cache import Vault
from tocsin.store.port import DocumentStore
from tocsin.store.port.documents import DocumentKind

MAX_BUNDLE = 20
"""A file with more certificates is a public trust store, in which some have always expired."""

_PEM = re.compile(r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")
_URL_PARAMETERS = ("sslcert", "sslrootcert", "ssl_certfile", "ssl_ca_certs")
_CREDENTIAL_FIELDS = {"client_certificate": "", "ca_certificate": ":ca"}


def read_validity(text: str) -> Validity | None:
    """Return the validity that counts among the PEM certificates in a text, if it has any.

    A chain ends with its first certificate to expire, and a bundle of authorities with its last.
    """
    blocks = tuple(_PEM.findall(text))
    return _parse_validity(blocks) if 0 < len(blocks) <= MAX_BUNDLE else None


@lru_cache(maxsize=1_024)
def _parse_validity(blocks: tuple[str, ...]) -> Validity | None:
    from cryptography import x509  # slow to import

    found, is_chain = [], False
    for block in blocks:
        with suppress(ValueError, x509.InvalidVersion, x509.DuplicateExtension):
            certificate = x509.load_pem_x509_certificate(block.encode())
            values = (extension.value for extension in certificate.extensions)
            is_chain |= not any(
                isinstance(extension, x509.BasicConstraints) and extension.ca
                for extension in values
            )
            validity = Validity(
                subject=certificate.subject.rfc4514_string()[:200] or "without a subject",
                starts_at=int(certificate.not_valid_before_utc.timestamp() * 1_000),
                ends_at=int(certificate.not_valid_after_utc.timestamp() * 1_000),
            )
            found.append(validity)
    found.sort(key=lambda certificate: certificate.ends_at)
    return found[0 if is_chain else -1] if found else None


class CertificateFiles:
    """Checks the certificates that the settings name, in the version that the node uses."""

    def __init__(self, settings: Settings, tls: ServerTls | None) -> None:
        self._settings = settings
        self._tls = tls
        cluster_folder = settings.cluster_certificates
        loaded_once = {
            "cluster_tls": cluster_folder and str(Path(cluster_folder, "ca.pem")),
            "etcd_ca": settings.etcd_ca,
            "etcd_cert": settings.etcd_cert,
            "SSL_CERT_FILE": os.environ.get("SSL_CERT_FILE"),
        }
        self._loaded = [
            (name, path, _read_file(path)) for name, path in loaded_once.items() if path
        ]
        self._paths = {"vault_ca": settings.vault_ca} if settings.vault_ca else {}
        """The files that are read for each new connection."""
        for name, url in (("database", settings.database), ("redis", settings.redis or "")):
            query = parse_qsl(url.partition("?")[2])
            self._paths |= {f"{name}:{key}": path for key, path in query if key in _URL_PARAMETERS}
        self._current: dict[str, Validity | None] = {}
        self._read_at: Millis = 0

    def check(self, now: Millis) -> Iterator[Problem]:
        """Yield a problem for each certificate that expires soon."""
        if self._tls is not None:
            remedy = (
                f"Replace {self._settings.tls_cert} and {self._settings.tls_key}. The node loads "
                "them by itself; if they are new already, look for tls.not_reloaded in its log."
            )
            yield from check_certificate(
                "tls_cert", read_validity(self._tls.pem), now, remedy=remedy
            )
        for name, path, validity in self._loaded:
            remedy = f"Replace {path}, and restart the node."
            yield from check_certificate(name, validity, now, remedy=remedy)
        if abs(now - self._read_at) >= MINUTE:
            self._current = {name: _read_file(path) for name, path in self._paths.items()}
            self._read_at = now
        for name, validity in self._current.items():
            yield from check_certificate(
                name, validity, now, remedy=f"Replace {self._paths[name]}."
            )


def _read_file(path: str) -> Validity | None:
    try:
        return read_validity(Path(path).read_text("ascii", "replace"))
    except OSError:  # Whoever needs the file reports that.
        return None


async def check_stored_certificates(
    store: DocumentStore, vault: Vault, known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Check the certificates in credentials and secrets. An unreadable one keeps its problem."""
    await vault.refresh()
    texts: dict[tuple[str, str], tuple[str | None, str]] = {}
    for document in await store.list_documents(None, DocumentKind.CREDENTIAL):
        for field, suffix in _CREDENTIAL_FIELDS.items():
            remedy = f"Save the credential {document.name} with a renewed {field}."
            text = str(document.data.get(field) or "")
            texts[document.namespace, f"credential:{document.name}{suffix}"] = text, remedy
    for namespace, name in vault.names():
        secret, external = vault.get(namespace, name), vault.external.secrets.get((namespace, name))
        how = f"in {external.source}" if external else f"with `tocsin secrets set {name}`"
        remedy = f"Store a renewed certificate {how}, or delete the secret if it is unused."
        texts[namespace, f"secret:{name}"] = None if secret is None else secret.value, remedy
    found = [
        problem
        for (namespace, name), (text, remedy) in texts.items()
        for problem in check_certificate(
            name, read_validity(text or ""), now, remedy=remedy, namespace=namespace
        )
    ]
    for problem in known:
        if problem.kind == CERTIFICATE_EXPIRING.name and problem.namespace is not None:
            entry = texts.get((problem.namespace, problem.name))
            if entry is None or entry[0] is None:
                found.append(replace(problem, dismissed=entry is None))
    return found
