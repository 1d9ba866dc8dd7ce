"""A real OpenID provider on loopback: npm's `oidc-provider`."""

import json
import subprocess
from pathlib import Path

import httpx
from joserfc.jwk import RSAKey

from tests.support.processes.process import die_together, free_port, wait_until
from tests.support.suite.needs import require

ROOT = Path(__file__).parents[3]
MODULE = ROOT / ".tools/oidc-provider/node_modules/oidc-provider/lib/index.js"

CLIENT_SECRET = "client-secret-of-the-tests"
MACHINE_CLIENTS = {"machine": "client_secret_basic", "machine-post": "client_secret_post"}
BROWSER_CLIENTS = {
    "tocsin": "client_secret_basic",
    "tocsin-post": "client_secret_post",
    "tocsin-public": "none",
}


def new_key():
    return RSAKey.generate_key(2048, auto_kid=True)


class OidcProvider:
    """The provider's process. A restart keeps the port, and applies changes to `keys`.

    `accounts` maps logins to claims. The scopes of machine clients are `read` and `write`.
    """

    def __init__(self, home, *, redirect_uris=(), accounts=None, token_ttl=600, host="127.0.0.1"):
        require("oidc-provider")
        self.port = free_port()
        self.issuer = f"http://{host}:{self.port}"
        self.token_url = f"{self.issuer}/token"
        self.keys = [new_key()]
        machine = {"grant_types": ["client_credentials"], "response_types": []}
        clients = _clients(MACHINE_CLIENTS, machine)
        if redirect_uris:
            clients += _clients(BROWSER_CLIENTS, {"redirect_uris": list(redirect_uris)})
        self._config = {
            "module": MODULE.as_uri(),
            "issuer": self.issuer,
            "clients": clients,
            "accounts": accounts or {},
            "token_ttl": token_ttl,
        }
        self._file = home / f"oidc-{self.port}.json"
        self.process = None

    def start(self):
        keys = [key.as_dict(private=True) for key in self.keys]
        self._file.write_text(json.dumps(self._config | {"keys": keys}))
        log = self._file.with_suffix(".log")
        program = Path(__file__).with_suffix(".mjs")
        with log.open("wb") as output:
            self.process = subprocess.Popen(
                [*die_together(), "node", program, self._file], stdout=output, stderr=output
            )

        def is_listening():
            assert self.process.poll() is None, log.read_text()
            return "listening" in log.read_text()

        wait_until(is_listening, "the OpenID provider listens", poll=0.1)
        return self

    def stop(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()

    def token(self, **form):
        """An access token of `machine`: opaque, or a JWT for the audience in `resource`."""
        return self._post("/token", grant_type="client_credentials", **form).json()["access_token"]

    def introspect(self, token):
        """The state of an opaque token: `active`, `client_id`, `scope`."""
        return self._post("/token/introspection", token=token).json()

    def revoke(self, token):
        self._post("/token/revocation", token=token)

    def requests(self, path):
        """The number of requests for a path since the start."""
        return self._post("/requests").json().get(path, 0)

    def _post(self, path, **form):
        auth = ("machine", CLIENT_SECRET)
        response = httpx.post(
            self.issuer + path, data=form, auth=auth, timeout=60, trust_env=False, verify=False
        )
        assert response.is_success, response.text
        return response


def _clients(methods, metadata):
    return [
        {"client_id": name, "client_secret": CLIENT_SECRET, "token_endpoint_auth_method": method}
        | metadata
        for name, method in methods.items()
    ]
