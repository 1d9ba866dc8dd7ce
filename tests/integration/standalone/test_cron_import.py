"""Generated crontab lines do the same under Debian's cron and, once imported, under a runner."""

import os
import re
import subprocess
from random import Random

import pytest
import yaml

from tests.support.processes.process import die_together, wait_until
from tests.support.scale import seeds
from tests.support.suite.needs import NEEDS
from tocsin.cli.main import run

pytestmark = pytest.mark.needs("linux", "root", "cron", "python39")

RECORDER = """#!/bin/sh
line=$1; shift
{ printf '[%s]' "$@"; echo; pwd; id -un; cat; echo '<end of input>'; env; } >>"RECORDS/$line"
"""
CONFINED_CRON = """
set -e
for folder in /run /var/spool/cron /etc/cron.d; do mount -t tmpfs -o mode=755 none $folder; done
mkdir /var/spool/cron/crontabs
mount --bind "$1/empty" /etc/crontab
mount --bind "$1/etc/environment" /etc/environment
mount --bind "$1/etc/default/locale" /etc/default/locale
install -m 644 "$1/table" /etc/cron.d/table
exec env -i LD_PRELOAD="$2" FAKETIME='@2030-01-01 03:59:56 x4' TZ=UTC "$(command -v cron)" -f
"""
"""It sees none of this machine's crontabs, and reaches 04:00 within a second."""

ARGUMENTS = (
    *(
        "a",
        "'b  c'",
        '"d $A"',
        "$A",
        "${B}",
        "$PATH",
        "~",
        "é",
        "-n",
        "''",
        "*.none",
        "\\ ",
        "\\$A",
    ),
    *("100\\%", "'\\%'", '"\\%s"', "$(echo a && echo b)", "`echo c`", "'&&'", '";"', "\\&", "x#y"),
    *("$((7 \\% 4))", "{{.Id}}", "a\\\\b", "'\\n'", "$(printf é | wc -m)", "$OUTSIDE", "2>&1"),
)
YEAR = "$(date +\\%Y)"
TESTS = (
    *(f"[ {YEAR} -gt N ]", f'test "{YEAR}" -gt N', "[ `date +\\%Y` -gt N ]", "[ 2000 -gt N ]"),
    *(f"[[ {YEAR} -gt 1 && {YEAR} -gt N ]]", f"[[ {YEAR} -lt 1 || ( {YEAR} -gt N ) ]]"),
    *(f"(( {YEAR} > 1 && {YEAR} > N ))", f"[ $(( {YEAR} > 1 && {YEAR} > N )) = 1 ]"),
    *(f'[ "{YEAR} &&" != "" -a 2000 -gt N ]', f"expr {YEAR} \\> N >/dev/null"),
    *("[ $(date +\\%Y && true) -gt N ]", f"[ {YEAR} -gt N ] && [ {YEAR} != ']] &&' ]"),
)
FORMS = (
    *("CALL", "CALL", "TEST && CALL", "TEST && CALL", "TEST&&CALL", "TEST && TEST && CALL"),
    *("TEST && CALL; CALL", "TEST && CALL || CALL", "TEST || CALL", "TEST && { CALL; CALL; }"),
    *("TEST && (CALL; CALL)", "TEST && cd /usr && CALL", "TEST && echo in | CALL", "B=own CALL"),
    *("if TEST; then CALL; fi", "TEST && CALL # a; b 'c", "TEST && case a in a) CALL;; esac"),
)
INPUTS = (
    "",
    "",
    "",
    "%",
    "%one",
    "%one%two%",
    "%100\\% a\\b",
    "%%",
    "%a\\\\%b",
    "%'$A' \\",
    "%a%\\",
)
SETTINGS = (
    *("SHELL=/bin/bash", "SHELL=/bin/bash", "SHELL=/bin/sh", "A=one", 'A = "two  words"'),
    *("A='$HOME'", "B=a#b c", 'B=""', "B=50%", "B = trailing  ", "PATH=/usr/bin:/bin:/opt"),
    *("HOME=/usr", "LANG=C", "LOGNAME=other", "A=it's", "B=' blanks '", "B=a\\b"),
)
NOT_COMPARED = re.compile(r"^(TOCSIN_\w+|USER|_|SHLVL|OLDPWD)=.*\n", re.MULTILINE)
"""The runner's own variables, and those of the shell."""


def generate(random, count, folder):
    lines = ['MAILTO=""', "B=first"]
    for number in range(count):
        if random.random() < 0.4:
            lines.append(random.choice(SETTINGS))

        def fill(slot, number=number):
            if slot[0] == "TEST":
                return random.choice(TESTS).replace("N", random.choice(["1", "1", "9999"]))
            arguments = random.choices(ARGUMENTS, k=random.randint(0, 3))
            return " ".join([f"{folder}/record", str(number), *arguments])

        command = re.sub("TEST|CALL", fill, random.choice(FORMS)) + random.choice(INPUTS)
        lines.append(f"0 4 * * * root {command}")
    return "\n".join(lines) + "\n"


def collect(folder):
    """Remove the records, and return them with their variables in order."""
    found = {}
    for path in folder.iterdir():
        parts = NOT_COMPARED.sub("", path.read_text()).split("<end of input>\n")
        found[int(path.name)] = [parts[0], *(sorted(part.splitlines()) for part in parts[1:])]
        path.unlink()
    return found


def run_cron(folder):
    command = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command += ["sh", "-c", CONFINED_CRON, "sh", folder, NEEDS["cron"].faketime()]
    with subprocess.Popen([*die_together(), *command]) as outer:
        try:
            for mark in ("first", "last"):
                wait_until((folder / mark).exists, "cron starts the lines")
            (cron,) = children(outer.pid)
            wait_until(lambda: all(map(has_ended, children(cron))), "the commands end")
        finally:
            outer.kill()


def children(pid):
    with open(f"/proc/{pid}/task/{pid}/children") as file:  # noqa: PTH123
        return file.read().split()


def has_ended(pid):
    try:
        return not os.readlink(f"/proc/{pid}/exe")  # noqa: PTH115
    except OSError:
        return True


@pytest.mark.parametrize("seed", seeds(4))
def test_a_line_does_what_it_did_under_cron_or_is_paused(
    seed, host, node, tmp_path, capfd, monkeypatch
):
    count, records = 40, tmp_path / "records"
    records.mkdir()
    (tmp_path / "etc/default").mkdir(parents=True)
    table = generate(Random(seed), count, tmp_path)
    mark = f"0 4 * * * root touch {tmp_path}/"
    files = {
        "record": RECORDER.replace("RECORDS", str(records)),
        "empty": "",
        "etc/environment": 'PATH="/usr/local/bin:/usr/bin:/bin"\nexport https_proxy=p:1#x\nA=pam\n',
        "etc/default/locale": "# A comment\nLANG='C.UTF-8'\n",
        # Cron starts lines in their order, or in the reverse.
        "table": f"{mark}first\n{table}{mark}last\n",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755 if name == "record" else 0o644)
    run_cron(tmp_path)
    expected = collect(records)

    (tmp_path / "table").write_text(table)
    monkeypatch.setattr("tocsin.standalone.adopt.cron_session.ETC", tmp_path / "etc")
    line = ["import", str(tmp_path / "table"), "--user-column", "--runner-file", str(host.config)]
    assert run(line) == 0
    jobs = yaml.safe_load(capfd.readouterr().out)["jobs"]
    host.start([node.url], node.key)
    active = {number: job for number, job in enumerate(jobs) if "status" not in job}
    runs = {number: node.offer(job["target"]["command"]) for number, job in active.items()}
    results = {number: one.wait() for number, one in runs.items()}
    actual = collect(records)

    lines = [line for line in table.splitlines() if line.startswith("0 4")]
    assert len(jobs) == count
    assert len(active) > len(actual) >= count / 8, "some lines run, and some do not"
    for number, line in enumerate(lines):
        if number not in active:
            above = table.partition(line)[0].rpartition("\nB")[2]
            assert "\\\\" in line or "$OUTSIDE" in line or above.startswith("=' blanks")
            continue
        assert actual.get(number) == expected.get(number), line
        if number not in actual and "not found" in runs[number].output and "if " not in line:
            assert results[number]["exit_code"] != 0, f"a broken test is no success: {line}"
