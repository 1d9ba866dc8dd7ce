"""``tocsin doctor`` with real nodes, databases and services."""

import asyncio
import json
import socket
import sqlite3
import time
from contextlib import closing
from types import SimpleNamespace

import pytest

from tests.api.harness import serving
from tests.support import scale
from tests.support.channels import mail
from tests.support.delivery import pem
from tests.support.postgres.postgres import new_database, shared_server
from tests.support.processes.process import (
    KEY,
    WAIT_TIMEOUT,
    Tocsin,
    clean_environment,
    free_port,
    run_tocsin,
)
from tests.support.secrets.vault import running_vault
from tests.support.store.damage import zero_first_page
from tocsin.node import databases
from tocsin.node.checks import machine
from tocsin.node.doctor import addresses, database
from tocsin.node.settings import Settings
from tocsin.store import sqlite

LOCAL = {"TOCSIN_EGRESS_ALLOW": "127.0.0.0/8"}


@pytest.fixture
def doctor(tmp_path):
    """Run the command; return the codes of the findings by check, and the findings' text."""

    def run(*options, **variables):
        env = {"KEY": KEY, "PORT": "0", "DATABASE": f"sqlite:///{tmp_path}/tocsin.db", **variables}
        env = clean_environment(LOCAL | {f"TOCSIN_{name}": str(one) for name, one in env.items()})
        done = run_tocsin("doctor", "--json", *options, env=env, cwd=tmp_path)
        report = json.loads(done.stdout)
        found = {one["name"]: one["findings"] for one in report["checks"] if one["findings"]}
        assert (done.returncode, report["ok"]) == (int(bool(found)), not found)
        findings = [one for part in found.values() for one in part]
        assert all(one["remedy"] for one in findings)
        codes = {name: [one["code"] for one in part] for name, part in found.items()}
        return codes, " ".join(f"{one['problem']}; {one['remedy']}" for one in findings)

    return run


@pytest.mark.slow
async def test_a_running_node_checks_itself_and_sends_nothing_unless_asked(tmp_path, doctor):
    port = free_port()
    server = f"http://127.0.0.1:{port}"
    node = Tocsin(tmp_path, env=LOCAL, options=["--port", str(port), "--public-url", server])

    async def check(*options):
        return await asyncio.to_thread(doctor, "--server", server, *options)

    async with mail.receiving() as box:
        with closing(node.start()):
            assert (await check())[0] == {"channels": ["no_channel"]}
            first = {"name": "hook", "kind": "webhook", "settings": {"url": f"{server}/healthz"}}
            node.post("/channels", first)
            assert await check() == ({}, "")
            report = node.client.post("/api/v1/doctor", json={}).text
            assert "nobody gets the daily summary of default" in report
            assert "not set, so nobody hears if Tocsin is down" in report
            node.client.delete("/api/v1/channels/hook").raise_for_status()
            smtp = {"host": "127.0.0.1", "port": box.port, "security": "none"}
            addresses = {"from": "tocsin@example.com", "to": ["ops@example.com"]}
            node.post("/channels", {"name": "ops", "kind": "email", "settings": smtp | addresses})
            hook = {"name": "hook", "kind": "webhook", "settings": {"url": f"{server}/healthz"}}
            node.post("/channels", hook)
            assert await check() == ({}, "")  # A spare channel is named, but is no problem.
            report = await asyncio.to_thread(node.post, "/doctor", expect=200)
            details = {check["name"]: check["detail"] for check in report["checks"]}
            assert details["channels"].endswith("no alerts go to hook")
            node.client.put("/api/v1/channels/hook", json=hook | {"default": True})
            assert (await check(), box.mails) == (({}, ""), [])

            codes, text = await check("--send-test")
            assert (codes, len(box.mails)) == ({"channels": ["channel"]}, 1)
            assert "405" in text

            hook["settings"] = {"url": f"http://127.0.0.1:{free_port()}/s3cr3t-0123456789abcdef"}
            node.client.put("/api/v1/channels/hook", json=hook).raise_for_status()
            node.client.put("/api/v1/secrets/A", json={"value": "a secret"}).raise_for_status()
            codes, text = await check()
            assert codes == {"channels": ["channel"]}
            assert "refused" in text
            assert "s3cr3t" not in text

        if scale.exhaustive:
            assert (await check())[0] == {"server": ["server"], "channels": ["channel"]}
        (tmp_path / "tocsin.db.key").unlink()
        codes, text = await check()
        assert codes == {"server": ["server"], "settings": ["setting"]}
        assert "tocsin.db.key is missing" in text
        assert not (tmp_path / "tocsin.db.key").exists()


@pytest.mark.exhaustive
def test_before_the_first_start_nothing_is_wrong_and_nothing_is_created(tmp_path, doctor):
    assert doctor("--local") == ({}, "")
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
def test_it_names_each_reason_why_a_node_would_not_start_or_work(tmp_path, doctor):
    (tmp_path / "chain.pem").write_text(pem.certificate(time.time() - 1))
    (tmp_path / "key.pem").write_text(pem.KEY)
    (tmp_path / "tocsin.db").write_text("not a database" * 100)
    nowhere = f"127.0.0.1:{free_port()}"
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        codes, text = doctor(
            "--local",
            PORT=taken.getsockname()[1],
            RETENTON="1d",
            PUBLIC_URL=f"http://{nowhere}",
            REDIS=f"redis://:hunter2@{nowhere}",
            OIDC_ISSUER=f"http://{nowhere}",
            OIDC_CLIENT_ID="tocsin",
            OIDC_ROLES="admin@default:groups=ops",
            TLS_CERT="chain.pem",
            TLS_KEY="key.pem",
            MAX_HELD=100_000,
            MAX_IN_FLIGHT=100_000,
        )
    assert codes == {
        "settings": ["setting", "port"],
        "database": ["unreachable"],
        "open files": ["open_files"],
        "public URL": ["public_url"],
        "integrations": ["redis", "sso"],
        "components": ["certificate_expiring"],
    }
    assert "did you mean TOCSIN_RETENTION?" in text
    assert "hunter2" not in text


@pytest.mark.slow
async def test_the_remedy_for_an_unreadable_signing_key_works(tmp_path, doctor):
    url = f"sqlite:///{tmp_path}/tocsin.db"
    databases.migrate(url)
    store = databases.make_store(url, prepare=True, lease_ttl=1_000)
    await store.open()
    try:
        async with serving(store) as api:
            await api.ask("POST", "/api/v1/signing:rotate", params={"namespace": "shop"})
    finally:
        await store.close()
    _, text = await asyncio.to_thread(doctor, "--local", SECRET_KEY="bm90" * 10 + "bm8=")
    assert "`tocsin signing rotate --namespace shop`" in text
    assert "secrets set" not in text


@pytest.mark.slow
def test_a_watchdog_is_connected_to_but_not_pinged_and_a_blocked_one_is_a_finding(file, doctor):
    with socket.create_server(("127.0.0.1", 0)) as watchdog:
        url = f"http://127.0.0.1:{watchdog.getsockname()[1]}/ping/s3cr3t"
        settings = {"WATCHDOG_URL": url, "SECRET_KEY": "ab" * 32}
        assert "watchdog" not in doctor("--local", **settings)[0]
        with watchdog.accept()[0] as connection:
            assert connection.recv(100) == b""
        codes, text = doctor("--local", **settings, EGRESS_ALLOW="")
    assert codes["watchdog"] == ["watchdog"]
    assert "TOCSIN_EGRESS_ALLOW" in text
    assert "s3cr3t" not in text


@pytest.mark.exhaustive
def test_invalid_settings_are_findings(doctor):
    codes, text = doctor("--local", MAX_JOBS="many")
    assert codes == {"settings": ["setting"]}
    assert "TOCSIN_MAX_JOBS 'many'" in text


@pytest.mark.parametrize(
    ("total", "free", "low"), [(1, 0.2, True), (100, 4, True), (100, 6, False), (4_000, 11, False)]
)
def test_how_much_disk_space_is_enough(tmp_path, monkeypatch, total, free, low):
    usage = SimpleNamespace(total=total * machine.GIB, free=free * machine.GIB)
    monkeypatch.setattr(machine.shutil, "disk_usage", lambda _: usage)
    result = machine.check_disks(Settings(database=f"sqlite:///{tmp_path}/new/tocsin.db"))
    assert bool(result.findings) is low


@pytest.mark.exhaustive
def test_a_program_that_locks_the_file_is_reported(tmp_path, doctor):
    run_tocsin("migrate", env=clean_environment(), cwd=tmp_path).check_returncode()
    with closing(sqlite3.connect(tmp_path / "tocsin.db")) as other:
        other.execute("BEGIN IMMEDIATE")
        assert "blockers" in doctor("--local")[0]


@pytest.mark.exhaustive
@pytest.mark.needs("postgres")
def test_on_postgresql_it_reports_blockers_and_the_clocks_of_nodes(doctor):
    import psycopg

    url = new_database()
    with psycopg.connect(url) as other:
        ends = int(time.time() * 1_000) + 600_000
        other.execute(
            "INSERT INTO nodes (incarnation, name, address, version, started_at, heartbeat_at, "
            "lease_until, load) VALUES (gen_random_uuid(), 'far', '', '', 0, 0, %s, %s)",
            (ends, '{"clock_offset_ms": 30000}'),
        )
        other.commit()
        other.execute("SELECT count(*) FROM executions, pg_sleep(1)")
        codes, text = doctor("--database", url)
    assert codes.keys() == {"blockers", "clock", "channels", "integrations"}
    assert "the clock of far is 30.0 s behind" in text
    assert "no master key" in text


@pytest.mark.exhaustive
@pytest.mark.needs("vault")
def test_a_rejected_vault_login_is_reported(tmp_path, doctor):
    with running_vault(tmp_path) as vault:
        settings = {"VAULT_URL": vault.url, "SECRET_SOURCES": "default=vault:secret/data"}
        assert doctor("--local", **settings, VAULT_CREDENTIAL="root") == ({}, "")
        codes, text = doctor("--local", **settings, VAULT_CREDENTIAL="revoked")
    assert codes == {"integrations": ["vault_failing"]}
    assert "Vault rejected the token login" in text


@pytest.fixture
def file(tmp_path):
    databases.migrate(f"sqlite:///{tmp_path}/tocsin.db")
    return tmp_path / "tocsin.db"


@pytest.mark.parametrize("name", ["audit", "audit_subject_id", "executions"])
def test_damaged_table_or_index_is_reported_and_the_file_is_not_written(file, name):
    zero_first_page(file, name)
    before = file.read_bytes()
    (finding,) = database.check_database(f"sqlite:///{file}").findings
    assert (finding.code, file.read_bytes()) == ("damaged", before)
    assert f"table {name.partition('_')[0]}" in finding.problem


def test_damaged_list_of_free_pages_is_reported(file):
    with closing(sqlite3.connect(file)) as conn:
        conn.executescript("CREATE TABLE big AS SELECT zeroblob(99999); DROP TABLE big")
    assert database.check_database(f"sqlite:///{file}").status == "ok"
    with file.open("r+b") as raw:
        raw.seek(36)  # The number of free pages: https://sqlite.org/fileformat.html
        raw.write((3).to_bytes(4))
    (finding,) = database.check_database(f"sqlite:///{file}").findings
    assert finding.code == "damaged"


def test_file_too_large_to_check_in_time_is_not_called_ok(file, monkeypatch):
    monkeypatch.setattr(database, "SCAN_TIMEOUT", 0)
    result = database.check_database(f"sqlite:///{file}")
    assert result.status == "skipped"
    assert "tocsin database backup" in result.detail


def test_file_is_checked_while_a_writer_holds_the_lock(file):
    with closing(sqlite3.connect(file)) as writer:
        writer.execute("BEGIN IMMEDIATE")
        assert sqlite.find_damage(str(file), WAIT_TIMEOUT) is None


def test_trial_write_commits_and_leaves_no_row(file):
    with closing(sqlite3.connect(file)) as conn:
        rows, version = list(conn.iterdump()), conn.execute("PRAGMA data_version").fetchall()
        assert database.check_database(f"sqlite:///{file}").status == "ok"
        assert conn.execute("PRAGMA data_version").fetchall() != version
        assert list(conn.iterdump()) == rows


@pytest.mark.exhaustive
def test_damaged_file_is_reported_locally_and_by_the_server(tmp_path, file, doctor):
    zero_first_page(file, "backfills")
    with closing(Tocsin(tmp_path).start()) as node:
        for where in ("--local", f"--server=http://127.0.0.1:{node.port}"):
            assert doctor(where)[0]["database"] == ["damaged"]


@pytest.mark.exhaustive
@pytest.mark.needs("postgres")
def test_read_only_postgresql_is_reported_locally_and_by_the_server(tmp_path, doctor):
    url = new_database()
    with closing(Tocsin(tmp_path, options=("--database", url)).start()) as node:
        places = (f"--database={url}", f"--server=http://127.0.0.1:{node.port}")
        assert not any("database" in doctor(where)[0] for where in places)
        name = url.rpartition("/")[2]
        shared_server().execute(f"ALTER DATABASE {name} SET default_transaction_read_only = on")
        shared_server().execute(
            f"SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE datname = '{name}'"
        )
        for where, of_server in zip(places, (None, ["store"]), strict=True):
            codes, text = doctor(where)
            assert (codes["database"], codes.get("server")) == (["unwritable"], of_server)
            assert "is read-only" in text


@pytest.mark.parametrize(
    ("in_container", "host", "is_reported"),
    [(True, "0.0.0.0", False), (False, "0.0.0.0", True), (True, "127.0.0.1", True)],
)
def test_a_port_that_a_containers_host_publishes_is_no_finding(
    tmp_path, monkeypatch, in_container, host, is_reported
):
    monkeypatch.setattr(addresses, "CONTAINER_MARKS", [tmp_path] if in_container else [])
    settings = Settings(host=host, public_url=f"http://127.0.0.1:{free_port()}")
    assert bool(addresses.check_public_url(settings).findings) == is_reported
