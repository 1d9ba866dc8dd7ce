"""A second imported file never replaces what the first one made; its next version does."""

import io
import json
from functools import cache
from pathlib import Path

import pytest
import yaml
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from tests.cli.importers.terraform_samples import TERRAFORM
from tocsin.cli.imports.source import identify_source
from tocsin.cli.main import run


@cache
def google_key():
    short = rsa.generate_private_key(65_537, 1_024)  # Each apply tests its primes.
    key = short.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
    account = {"client_email": "a@example.com", "token_uri": "https://a.example/token"}
    return json.dumps(account | {"private_key": key}).encode()


@pytest.fixture
def pipeline(shell, tmp_path, monkeypatch):
    """Import a text as a file, store the secrets that it needs, and apply it."""
    monkeypatch.setattr("tocsin.standalone.adopt.cron_session.ETC", tmp_path / "etc")

    def pipeline(name, text, *options, status=0, export=False):
        path = tmp_path / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
        if export:
            assert run(["export"]) == 0
            (tmp_path / "export.yaml").write_text(shell.capfd.readouterr().out)
            options += ("--existing", str(tmp_path / "export.yaml"))
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode())))
        assert run(["import", "-" if name == "-" else str(path), "--tz", "UTC", *options]) == 0
        shell.write(shell.capfd.readouterr().out)
        for one in yaml.safe_load(shell.text).get("credentials", ()):
            monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(google_key())))
            shell.run("secrets", "set", one["service_account_key"].strip("{ }")[7:])
        return " ".join(shell.apply(status=status).split())

    return pipeline


@pytest.mark.slow
@pytest.mark.parametrize(
    "command", ["/opt/backup.sh", "curl https://a.example/backup"], ids=["monitor", "job"]
)
def test_a_second_crontab_is_refused_until_it_has_names_of_its_own(pipeline, tmp_path, command):
    pipeline("a", f"0 3 1 1 * {command}\n")
    assert "1 updated" in pipeline("a", f"0 4 1 1 * {command}\n")
    for hour in (15, 4):
        refusal = pipeline("b", f"0 {hour} 1 1 * {command}\n", status=5)
        assert f"{tmp_path}/a, and this one is from" in refusal
    assert "1 created" in pipeline("b", f"0 4 1 1 * {command}\n", export=True)
    assert "1 unchanged" in pipeline("b", f"0 4 1 1 * {command}\n", export=True)
    source = identify_source(str(tmp_path / "a"), is_per_host=True)
    assert "1 updated" in pipeline("moved", f"0 5 1 1 * {command}\n", "--source", source)


@pytest.mark.slow
def test_two_crontabs_for_one_runner_are_two_jobs_and_mailto_needs_no_channel(pipeline, tmp_path):
    option = ("--runner-file", str(tmp_path / "runner.toml"))
    for name, hour in (("night", 1), ("noon", 13)):
        table = f"MAILTO=root\n0 {hour} 1 1 * root /opt/sync.sh\n"
        assert "1 created" in pipeline(f"cron.d/{name}", table, *option)
    table = table.replace("0 13", "0 14")
    assert "1 updated" in pipeline("cron.d/noon", table, *option)
    table = table.replace("0 14", "0 13")
    assert "cron.d/noon" in pipeline("cron.d/copy", table, *option, status=5)


def test_what_has_no_source_is_replaced_and_a_pipe_gets_a_warning(pipeline, shell):
    shell.write(json.dumps({"monitors": [{"name": "backup"}]}))
    shell.apply()
    assert "another file" not in pipeline("-", "0 3 1 1 * /opt/backup.sh\n")
    assert "may have been another file" in pipeline("-", "0 4 1 1 * /opt/backup.sh\n")


def test_a_second_pipe_keeps_other_work_but_the_first_ones_output_may_be_edited(pipeline, shell):
    pipeline("-", "0 3 1 1 * curl https://a.example/billing/mail\n")
    shell.edit("billing", "invoices")
    assert "1 updated" in shell.apply()
    line = "0 3 1 1 * curl https://a.example/news/mail\n"
    assert "does other work" in pipeline("-", line, status=5)
    assert "1 created" in pipeline("-", line, export=True)


@pytest.mark.slow
@pytest.mark.parametrize("host", ["a.example", "b.example"], ids=["same", "other"])
def test_one_label_in_two_folders(pipeline, shell, host):
    first = TERRAFORM.format(name="bill", host="a.example", audience="one")
    second = TERRAFORM.format(name="mail", host=host, audience="two")
    pipeline("a/main.tf", first)
    (ours,) = yaml.safe_load(shell.text)["credentials"]
    refusal = pipeline("b/main.tf", second, status=5)
    assert "is used by the job bill, which was imported from" in refusal
    assert "2 created" in pipeline("b/main.tf", second, export=True)
    (theirs,) = yaml.safe_load(shell.text)["credentials"]
    assert ours["name"] == "scheduler" != theirs["name"]
    assert ours["service_account_key"] != theirs["service_account_key"]
    assert "2 unchanged" in pipeline("b/main.tf", second, export=True)
    assert "2 unchanged" in pipeline("a/main.tf", first, export=True)
    assert "if this is another account" in pipeline("c/main.tf", first.replace("bill", "pay"))


def test_a_file_has_one_source_in_every_checkout(tmp_path, monkeypatch):
    for folder, url in (("a", "git@a.example:us/shop.git"), ("b", "https://x:y@a.example/us/shop")):
        (tmp_path / folder / ".git").mkdir(parents=True)
        (tmp_path / folder / ".git/config").write_text(f'[remote "origin"]\n\turl = {url}\n')
        monkeypatch.chdir(tmp_path / folder)
        Path("crontab").touch()
        assert identify_source("crontab", is_per_host=True) == "shop/crontab"
        assert identify_source("-", is_per_host=False) == "shop (pipe)"
