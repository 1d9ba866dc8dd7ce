"""Cronicle's export is read however it was saved, and its keys and hashes are never shown."""

import pytest

from tests.cli.importers.cronicle_samples import (
    API_KEY,
    CRONICLE,
    PASSWORD_HASH,
    SALT,
    export,
    request,
    script,
)
from tests.cli.importers.importing import convert_fixture  # noqa: F401
from tocsin.cli.main import run
from tocsin.importers.errors import InvalidFile
from tocsin.importers.formats.cronicle.export import parse_export


def has_secret(text):
    return any(secret[:12] in text for secret in (API_KEY, PASSWORD_HASH, SALT))


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_from_windows_gives_the_same_jobs(convert, tmp_path, capfd, encoding):
    expected = convert(CRONICLE)
    (tmp_path / "input").write_text(CRONICLE, encoding=encoding, newline="\r\n")
    assert run(["import", str(tmp_path / "input"), "--timezone", "UTC"]) == 0
    assert capfd.readouterr().out == expected.output


def test_the_format_is_detected_without_its_comments(convert):
    assert convert(CRONICLE.partition("\n\n")[2]).jobs == convert(CRONICLE).jobs


def test_a_crontab_that_mentions_the_export_is_a_crontab(convert):
    assert convert("# Cronicle Data Export\n0 1 * * * /opt/export.sh\n").monitors


def test_pages_are_read_in_order_from_a_negative_number(convert):
    names = [f"job-{number}" for number in range(120)]
    jobs = convert(export(*map(script, names), first_page=-2)).jobs
    assert [job["name"] for job in jobs] == names


def test_a_line_separator_in_a_script_ends_no_line(convert):
    text = "echo 'a\u2028b\x85c - {'"
    assert convert(export(script(text=text))).jobs[0]["target"]["command"] == text


def test_a_file_that_is_cut_anywhere_is_refused_or_gets_a_warning():
    for end in range(len(CRONICLE) - 1):
        try:
            warnings = parse_export(CRONICLE[:end]).warnings
        except InvalidFile as error:
            warnings = [f"{error} {error.hint}"]
        assert "control.sh export" in warnings[0]
        assert not has_secret(warnings[0])


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (CRONICLE[:-20], "line 18 is cut off"),
        (CRONICLE.replace('"salt":', '\n"salt":'), "line 4 is cut off"),
        (CRONICLE.replace("global/schedule/0", "# "), "global/schedule lacks a page"),
        (CRONICLE + CRONICLE, "line 22 repeats"),
    ],
    ids=["cut", "wrapped", "page", "twice"],
)
def test_a_damaged_file_is_refused_with_cause_and_cure(convert, text, message):
    result = convert(text)
    assert result.status == 2
    assert message in result.text
    assert "control.sh export" in result.text
    assert not has_secret(result.text)


def test_keys_and_hashes_are_removed_wherever_they_appear(convert):
    result = convert(
        export(
            script("start", f"curl localhost:3012/api/app/run_event?api_key={API_KEY}"),
            request(params={"headers": f"X-API-Key: {API_KEY}"}),
            script("noted", notes=f"{PASSWORD_HASH} {SALT}", api_key=API_KEY),
            script(API_KEY, retries=API_KEY),
            script("revoked", "echo deleted-key-1", api_key="deleted-key-1"),
        )
    )
    assert [job.get("status") for job in result.jobs] == ["paused", "paused", None, "paused"]
    assert "is paused because it contains a key" in result.text
    assert not has_secret(result.text)
    assert "deleted-key-1" not in result.text


@pytest.mark.parametrize("kind", ["crontab", "dkron", "terraform"])
def test_no_other_reader_gets_to_quote_the_export(tmp_path, capfd, kind):
    (tmp_path / "export").write_text(CRONICLE)
    assert run(["import", kind, str(tmp_path / "export")]) == 2
    assert f"it is Cronicle's export, not {kind}" in " ".join(capfd.readouterr().err.split())
