"""A PostgreSQL that speaks TLS."""

import os
from pathlib import Path

import trustme

from tests.support.postgres.postgres import _NOBODY, PostgresServer


class TlsPostgres(PostgresServer):
    """A server with the certificate of an authority of its own; it takes nobody without TLS."""

    def __init__(self, folder: Path, *, name: str = "127.0.0.1") -> None:
        authority = trustme.CA()
        self.authority = folder / "authority.pem"
        authority.cert_pem.write_to_path(self.authority)
        super().__init__()
        certificate = authority.issue_cert(name)
        files = {"server.crt": certificate.cert_chain_pems[0], "server.key": None}
        for file, content in files.items():
            path = self._data / file
            (content or certificate.private_key_pem).write_to_path(path)
            path.chmod(0o600)
            if os.getuid() == 0:
                os.chown(path, _NOBODY, _NOBODY)
        self._settings["ssl"] = "on"
        # Its own file, because the server would take whoever comes without TLS by that of initdb.
        (self._data / "pg_hba.conf").write_text("hostssl all all 127.0.0.1/32 trust\n")

    def by(self, database: str, **parameters: str) -> str:
        """The URL of a database, with parameters of libpq."""
        query = "&".join(f"{name}={value}" for name, value in parameters.items())
        return f"{self.url(database)}?{query}"
