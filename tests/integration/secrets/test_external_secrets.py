"""External secrets on real nodes, from a real Vault and from mounted files."""

import json
import os
import signal
import sys
import threading
from contextlib import closing, contextmanager

import pytest
from standardwebhooks import Webhook

from tests.support.channels.service import SIGNING_KEY, Answer, answering
from tests.support.postgres.postgres import new_database
from tests.support.processes.process import Tocsin, wait_until
from tests.support.processes.replicas import STEADY, command
from tests.support.secrets.vault import running_vault
from tests.support.watch.kubernetes import kubernetes, spawn
from tocsin.domain.extras import MissingExtra
from tocsin.domain.secrets.external_sources import SecretSource
from tocsin.node.external_secrets import make_external_secrets
from tocsin.node.settings import Settings
from tocsin.services.secrets.external_readers import SourceOutage

__all__ = ["kubernetes", "spawn"]

POLICY = """
path "secret/data/*" { capabilities = ["read"] }
path "secret/data/default/denied" { capabilities = ["deny"] }
"""


@pytest.fixture(scope="module")
def home(tmp_path_factory):
    home = tmp_path_factory.mktemp("external")
    for namespace in ("default", "default-2"):
        (home / namespace).mkdir()
        (home / namespace / "token").write_text(f"file of {namespace}\n")
    (home / "default/link").symlink_to(home / "default-2/token")
    (home / "default/large").write_text("x" * 65_537)
    (home / "default/binary").write_bytes(b"\xff" * 8)
    os.mkfifo(home / "default/pipe")
    return home


@pytest.fixture(scope="module")
def vault(home):
    with running_vault(home) as vault:
        vault.request("POST", "sys/policy/tocsin", policy=POLICY)
        for path in ("default/app", "default/denied", "default-2/app"):
            vault.put(path, token=f"value of {path}", short="abc", signing=SIGNING_KEY)
        yield vault


@pytest.fixture(scope="module")
def target():
    with answering(lambda request: Answer(200, request.headers.get("x-token"))) as service:
        yield service


def new_token(vault, **options):
    created = vault.request("POST", "auth/token/create", policies=["tocsin"], **options)
    return created["auth"]["client_token"]


@contextmanager
def serving(folder, home, vault, **settings):
    has_credential = settings.keys() & {"vault_credential", "vault_credential_file"}
    settings = {
        "secret_sources": f"*=vault:secret/data/{{namespace}}, *=file:{home}/{{namespace}}/",
        "secret_refresh": "500ms",
        "vault_url": vault.url,
        "vault_credential": "" if has_credential else new_token(vault),
        "log_level": "debug",
    } | settings
    env = {f"TOCSIN_{name.upper()}": str(value) for name, value in settings.items()}
    options = ["--database", settings["database"]] if "database" in settings else []
    with closing(Tocsin(folder, env=env | STEADY | {"no_proxy": "*"}, options=options)) as node:
        yield node.start()
    assert "Traceback" not in node.whole_log()


@pytest.fixture(scope="module")
def node(home, vault):
    with serving(home, home, vault) as node:
        yield node


def put(node, name, source, **query):
    return node.client.put(f"/api/v1/secrets/{name}", json={"source": source}, params=query)


def job_using(name, target):
    return {
        "name": name,
        "schedule": {"every": "365d"},
        "target": {"url": f"{target.url}/{name}", "headers": {"X-Token": f"{{{{secret.{name}}}}}"}},
        "retry": {"max_attempts": 100, "initial": "1s", "factor": 1},
    }


def define(node, target, name, source):
    response = put(node, name, source)
    assert response.status_code == 201, response.text
    node.post("/jobs", job_using(name, target))


def run(node, name):
    """Trigger a job, and return the execution after its first attempt."""
    path = "/executions/" + node.post(f"/jobs/{name}/trigger", expect=202)["id"]
    return wait_until(lambda: (e := node.get(path))["attempts"] and e, "an attempt", poll=0.1)


def received(target, execution):
    def find():
        return [one for one in target.asked if one.headers["webhook-id"] == execution["id"]]

    return wait_until(find, "the call arrives")[0]


def sent(node, target, name):
    return received(target, run(node, name)).headers["x-token"]


def wait_for_value(node, target, name, value):
    wait_until(lambda: sent(node, target, name) == value, f"calls carry {value}", poll=0.3)


def wait_for_error(node, name):
    def error():
        return {one["name"]: one["error"] for one in node.get("/secrets")["items"]}[name]

    return wait_until(error, "a read fails", poll=0.3)


@pytest.mark.needs("vault")
def test_a_vault_secret_is_sent_rotated_and_never_stored(node, vault, target):
    vault.put("default/pay", key="marker-one")
    define(node, target, "pay", "vault:secret/data/default/pay#key")
    assert sent(node, target, "pay") == "marker-one"
    assert run(node, "pay")["attempts"][0]["response"]["excerpt"] == "[secret]"
    vault.put("default/pay", key="marker-two")
    wait_for_value(node, target, "pay", "marker-two")

    vault.request("DELETE", "secret/data/default/pay")
    assert "it is deleted" in wait_for_error(node, "pay")
    waiting = run(node, "pay")
    vault.put("default/pay", key="marker-three")
    assert received(target, waiting).headers["x-token"] == "marker-three"

    assert node.post("/secrets:rekey", expect=200) == {"rekeyed": 0}
    rows = node.rows().query("SELECT sealed, previous_sealed FROM secrets WHERE name = 'pay'")
    assert rows == [("external.vault:secret/data/default/pay#key", None)]
    for file in [node.log_path, *node.home.glob("tocsin.db*")]:
        assert b"marker-" not in file.read_bytes()
        assert node.env["TOCSIN_VAULT_CREDENTIAL"].encode() not in file.read_bytes()
    [entry] = node.get("/audit", action="secret.set", subject="pay")["items"]
    assert entry["after"] == {"source": "vault:secret/data/default/pay#key"}


@pytest.mark.needs("vault")
def test_a_file_is_reread_after_kubernetes_swaps_its_link(node, home, target):
    mount = home / "default"

    def publish(version):
        (mount / version).mkdir()
        (mount / version / "mounted").write_text(f"value{version}\r\n")
        (mount / "..tmp").symlink_to(version)
        (mount / "..tmp").replace(mount / "..data")

    publish("..1")
    (mount / "mounted").symlink_to("..data/mounted")
    define(node, target, "mounted", f"file:{mount}/mounted")
    assert sent(node, target, "mounted") == "value..1"
    publish("..2")
    wait_for_value(node, target, "mounted", "value..2")

    node.client.put("/api/v1/secrets/mounted", json={"value": "stored"})
    assert sent(node, target, "mounted") == "stored"
    put(node, "mounted", f"file:{mount}/token")
    assert sent(node, target, "mounted") == "file of default"


@pytest.mark.needs("vault")
def test_a_credential_is_retried_until_its_secret_is_back(node, home, target, tmp_path):
    secret, file = home / "default/client", tmp_path / "tocsin.json"
    secret.write_text("first")
    with answering(lambda _: Answer(200, {"access_token": "abcd", "token_type": "Bearer"})) as idp:
        client = {"token_url": idp.url, "client_id": "id", "client_secret": "{{ secret.client }}"}
        call = {"url": target.url, "credential": "api"}
        definitions = {
            "secrets": [{"name": "client", "source": f"file:{secret}"}],
            "credentials": [{"name": "api", "type": "oauth2", "origins": [target.url], **client}],
            "jobs": [job_using("oauth", target) | {"target": call}],
        }
        file.write_text(json.dumps(definitions))
        done = command(node, "apply", str(file))
        assert done.returncode == 0, done.stdout
        secret.unlink()
        wait_for_error(node, "client")
        waiting = run(node, "oauth")
        assert "cannot read the secret client" in waiting["attempts"][0]["error"]
        secret.write_text("second")
        assert received(target, waiting).headers["authorization"] == "Bearer abcd"
    assert idp.asked[0].headers["authorization"] == "Basic aWQ6c2Vjb25k"  # id:second


@pytest.mark.needs("vault")
def test_a_channel_sends_a_secret_from_vault(node, target):
    put(node, "hook", "vault:secret/data/default/app#token")
    settings = {"url": f"{target.url}/alerts", "headers": {"X-Token": "{{ secret.hook }}"}}
    node.post("/channels", {"name": "hook", "kind": "webhook", "settings": settings})
    assert node.post("/channels/hook/test", expect=200)["arrived"]
    [request, *_] = [one for one in target.asked if one.path == "/alerts"]
    assert request.headers["x-token"] == "value of default/app"
    node.client.delete("/api/v1/channels/hook").raise_for_status()


@pytest.mark.needs("vault")
def test_an_external_secret_signs_calls(node, target):
    put(node, "signer", "vault:secret/data/default/app#signing")
    call = {"url": target.url, "body": {"a": 1}, "signing": {"secret": "signer"}}
    node.post("/jobs", job_using("signed", target) | {"target": call})
    request = received(target, run(node, "signed"))
    assert Webhook(SIGNING_KEY).verify(request.raw, request.headers) == {"a": 1}


@pytest.mark.needs("vault")
@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("vault:secret/data/default-2/app#token", "only secret/data/default"),
        ("vault:secret/data/default/../default-2/app#token", "must be vault:"),
        ("vault:secret/data/default/%2e%2e/default-2/app#token", "must be vault:"),
        ("vault:secret/data/default/app?version=1#token", "must be vault:"),
        ("vault:secret/default/app#token", "MOUNT/data/PATH"),
        ("vault:secret/data/default/app", "#FIELD"),
        ("vault:secret/data/default/app#other", "no field other"),
        ("vault:secret/data/default/app#short", "4 characters"),
        ("vault:secret/data/default/missing#token", "no such secret"),
        ("vault:secret/data/default/denied#token", "policy denies"),
        ("file:{}/default-2/token", "TOCSIN_SECRET_SOURCES"),
        ("file:{}/default/../default-2/token", "must be vault:"),
        ("file:{}/default/link", "links to a path"),
        ("file:{}/default/pipe", "no such regular file"),
        ("file:{}/default/large", "65,536 bytes"),
        ("file:{}/default/binary", "not UTF-8"),
        ("file:{}/default/a\nb", "must be vault:"),
        ("file:default/token", "must be vault:"),
    ],
)
def test_an_unusable_source_is_rejected(node, home, source, reason):
    [error] = put(node, "bad", source.format(home)).json()["errors"]
    assert error["field"] == "source"
    assert reason in error["message"]
    assert "bad" not in [one["name"] for one in node.get("/secrets")["items"]]


@pytest.mark.needs("vault")
def test_each_namespace_has_its_own_paths(node, home):
    for source in ("vault:secret/data/{}/app#token", f"file:{home}/{{}}/token"):
        assert put(node, "own", source.format("default-2"), namespace="default-2").is_success
        assert put(node, "own", source.format("default"), namespace="default-2").status_code == 422


@pytest.mark.exhaustive
@pytest.mark.needs("vault")
def test_apply_export_and_prune(node, target, tmp_path):
    source = "vault:secret/data/default/app#token"
    file = tmp_path / "tocsin.json"

    def apply(secrets, jobs, *options):
        file.write_text(json.dumps({"owner": "shop", "secrets": secrets, "jobs": jobs}))
        return command(node, "apply", str(file), *options)

    done = apply([{"name": "applied", "source": source}], [job_using("applied", target)])
    assert done.returncode == 0, done.stdout
    assert sent(node, target, "applied") == "value of default/app"
    exported = command(node, "export", "--owner", "shop").stdout
    assert source in exported
    assert "secrets set" not in exported
    file.write_text(exported)
    assert command(node, "apply", str(file), "--check").returncode == 0
    assert "not a value" in apply([{"name": "inline", "value": "plain"}], []).stdout
    assert apply([], [], "--prune", "--yes").returncode == 0

    assert command(node, "secrets", "set", "typed", "--source", source).returncode == 0
    listed = {row.split()[0]: row for row in command(node, "secrets", "list").stdout.splitlines()}
    assert source in listed["typed"]
    assert not listed.keys() & {"applied", "inline"}


@pytest.mark.needs("postgres")
@pytest.mark.needs("vault")
def test_a_hanging_vault_only_delays_jobs_without_a_value(home, vault, target, tmp_path):
    """On PostgreSQL, without a master key."""
    with serving(tmp_path, home, vault, database=new_database()) as node:
        define(node, target, "remote", "vault:secret/data/default/app#token")
        define(node, target, "local", f"file:{home}/default/token")
        assert sent(node, target, "remote") == "value of default/app"
        vault.process.send_signal(signal.SIGSTOP)
        try:
            assert "Vault is unavailable" in wait_for_error(node, "remote")
            assert run(node, "remote")["state"] == "succeeded"

            assert node.terminate() == 0
            node.start()
            node.client.patch("/api/v1/jobs/remote", json={"retry": {"max_attempts": 1}})
            waiting = node.post("/jobs/remote/trigger", expect=202)
            assert "Vault is unavailable" in wait_for_error(node, "remote")
            assert run(node, "local")["state"] == "succeeded"
        finally:
            vault.process.send_signal(signal.SIGCONT)
        assert received(target, waiting).headers["x-token"] == "value of default/app"

        node.terminate()
        node.env["TOCSIN_SECRET_SOURCES"] = "default=vault:secret/data/default"
        assert "no file path" in run(node.start(), "local")["attempts"][0]["error"]


@pytest.mark.slow
def test_after_a_restart_due_jobs_get_their_secrets_first_and_lose_no_attempt(target, tmp_path):
    """The mock holds back the periodic reads, as a Vault with many secrets would."""
    restarted, finished = threading.Event(), threading.Event()

    def respond(request):
        if restarted.is_set() and "/idle" in request.path:
            finished.wait()
        return Answer(200, {"data": {"ttl": 0, "metadata": {}, "data": {"key": "value"}}})

    with (
        answering(respond) as vault,
        answering(lambda _: Answer(200, {"access_token": "abcd"})) as idp,
        serving(tmp_path, tmp_path, vault, vault_credential="token") as node,
    ):
        for name in [*(f"idle{n}" for n in range(12)), "own", "shared"]:
            put(node, name, f"vault:secret/data/default/{name}#key").raise_for_status()
        client = {"token_url": idp.url, "client_id": "id", "client_secret": "{{ secret.shared }}"}
        node.post(
            "/credentials", {"name": "api", "type": "oauth2", "origins": [target.url], **client}
        )
        once = {"retry": {"max_attempts": 1}}
        node.post("/jobs", job_using("own", target) | once)
        call = {"target": {"url": target.url, "credential": "api"}}
        node.post("/jobs", job_using("shared", target) | once | call)
        node.terminate()
        restarted.set()
        try:
            node.start()
            assert [run(node, name)["state"] for name in ("own", "shared")] == ["succeeded"] * 2
        finally:
            finished.set()


@pytest.mark.needs("vault")
def test_a_token_is_renewed_and_its_file_reread(home, vault, target, tmp_path):
    file = tmp_path / "token"
    file.write_text(first := new_token(vault))
    with serving(tmp_path, home, vault, vault_credential_file=file, secret_max_stale=0) as node:
        define(node, target, "app", "vault:secret/data/default/app#token")
        vault.request("POST", "auth/token/revoke", token=first)
        assert "rejected the token login" in wait_for_error(node, "app")
        assert run(node, "app")["attempts"][0]["error_kind"] == "connection"

        file.write_text((second := new_token(vault, period="12s")) + "\n")
        assert sent(node, target, "app") == "value of default/app"
        wait_until(
            lambda: (
                "last_renewal" in vault.request("POST", "auth/token/lookup", token=second)["data"]
            ),
            "the token is renewed",
            poll=0.5,
        )


@pytest.mark.needs("vault")
def test_approle_logs_in_again_after_revocation(home, vault, target, tmp_path):
    vault.request("POST", "sys/auth/apps", type="approle")
    vault.request("POST", "auth/apps/role/tocsin", role_id="role", token_policies="tocsin")
    secret = vault.request("POST", "auth/apps/role/tocsin/secret-id")["data"]["secret_id"]
    login = {"vault_auth": "approle", "vault_auth_mount": "apps", "vault_role": "role"}
    vault.put("default/role", key="before")
    with serving(tmp_path, home, vault, **login, vault_credential=secret) as node:
        define(node, target, "app", "vault:secret/data/default/role#key")
        assert sent(node, target, "app") == "before"
        vault.request("POST", "sys/leases/revoke-prefix/auth/apps", sync=True)
        vault.put("default/role", key="after")
        wait_for_value(node, target, "app", "after")
        assert not list(node.events("secret.unavailable"))


@pytest.mark.exhaustive
@pytest.mark.alone
@pytest.mark.needs("linux", "vault", "etcd", "kubernetes")
def test_kubernetes_auth_uses_the_rotated_token_at_the_maximum_ttl(
    home, vault, target, tmp_path, kubernetes
):
    accounts, file = "/api/v1/namespaces/default/serviceaccounts", tmp_path / "token"

    def create_account():
        account = kubernetes.post(accounts, json={"metadata": {"name": "tocsin"}}).json()
        token = kubernetes.post(f"{accounts}/tocsin/token", json={"spec": {"audiences": ["vault"]}})
        file.write_text(token.json()["status"]["token"])
        return account["metadata"]["uid"]

    create_account()
    vault.request("POST", "sys/auth/kubernetes", type="kubernetes")
    vault.request(
        "POST",
        "auth/kubernetes/config",
        kubernetes_host=str(kubernetes.base_url),
        kubernetes_ca_cert=(tmp_path / "ca.crt").read_text(),
        token_reviewer_jwt="admin",
        disable_local_ca_jwt=True,
    )
    vault.request(
        "POST",
        "auth/kubernetes/role/tocsin",
        bound_service_account_names="tocsin",
        bound_service_account_namespaces="default",
        audience="vault",
        token_policies="tocsin",
        token_max_ttl="6s",
    )
    login = {"vault_auth": "kubernetes", "vault_role": "tocsin", "vault_credential_file": file}
    with serving(tmp_path, home, vault, **login, secret_refresh="1h") as node:
        vault.put("default/pod", key="cached")
        define(node, target, "app", "vault:secret/data/default/pod#key")
        assert sent(node, target, "app") == "cached"
        vault.put("default/pod", key="not read yet")
        kubernetes.delete(f"{accounts}/tocsin").raise_for_status()
        uid = create_account()
        wait_until(
            lambda: uid in str(vault.request("LIST", "identity/entity-alias/id")),
            "a login with the new token",
        )
        assert sent(node, target, "app") == "cached"


VAULT = {"vault_url": "https://vault.example.com", "secret_sources": "*=vault:secret"}


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({"secret_sources": "file:/run/secrets"}, "is not a rule"),
        ({"secret_sources": "*=file:/"}, "is not a rule"),
        ({"secret_sources": "*=vault:secret"}, "needs both vault_url"),
        (VAULT, "either vault_credential"),
        (VAULT | {"vault_auth": "approle"}, "needs vault_role"),
    ],
)
def test_incomplete_settings_are_rejected(settings, reason):
    with pytest.raises(ValueError, match=reason):
        Settings(**settings)


async def test_only_a_general_outage_pauses_the_reads_of_other_paths(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.setattr("tocsin.services.secrets.hashicorp_vault.OUTAGE_PAUSE", 3_600)
    body = {"data": {"ttl": 0, "metadata": {}, "data": {"key": "value"}}}
    good, bad = (SecretSource.parse(f"vault:secret/data/{name}#key") for name in ("good", "bad"))
    with answering(lambda _: Answer(200, body)) as mock:
        settings = Settings(**VAULT | {"vault_url": mock.url}, vault_credential="token")
        external = make_external_secrets(settings)
        for status in (400, 500, 204, 503):
            assert await external.read("a", good) == "value"
            mock.first.append(Answer(status))
            with pytest.raises(SourceOutage):
                await external.read("b", bad)
        with pytest.raises(SourceOutage, match="Vault is unavailable"):
            await external.read("a", good)


def test_a_missing_extra_names_the_install_command(monkeypatch):
    monkeypatch.setitem(sys.modules, "hvac", None)
    make_external_secrets(Settings(secret_sources="*=file:/run/secrets"))
    with pytest.raises(MissingExtra, match=r"pip install .*'hvac>="):
        make_external_secrets(Settings(**VAULT, vault_credential="token"))
