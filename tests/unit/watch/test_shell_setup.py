"""Which scripts the installation writes and offers. tests/project/hosts follows its advice."""

from pathlib import Path

import pytest

from tocsin.standalone.cron import shells
from tocsin.standalone.cron.crontabs import HostCrontab
from tocsin.standalone.runner.installer import Installer
from tocsin.standalone.watch import command, cron_logging, cron_results, shell_setup
from tocsin.standalone.watch.entries import Entry

pytestmark = pytest.mark.needs("linux")

LINE = Entry("", "", user="root", command="work", shell="/bin/sh")


@pytest.fixture
def scripts(tmp_path, monkeypatch):
    for module in (shells, shell_setup):
        monkeypatch.setattr(module, "SCRIPTS", str(tmp_path / "scripts"))
    monkeypatch.setattr(shell_setup, "_CLEANUP", str(tmp_path / "cleanup"))
    monkeypatch.setattr(shell_setup, "OUTPUT_DIRECTORY", str(tmp_path / "output"))
    monkeypatch.setattr(shell_setup, "find_crontabs", lambda: [HostCrontab(f"{tmp_path}/jobs")])
    return tmp_path / "scripts"


def install(scripts, crontab):
    """Return the shells that have a script, and the advice."""
    (scripts.parent / "jobs").write_text(crontab)
    shell_setup.install_scripts(Installer(Path("/")), output=False)
    advice = "\n".join(shell_setup.describe_use([LINE], logs_results=False, output=False))
    written = {f"/{path.relative_to(scripts)}" for path in scripts.rglob("*") if path.is_file()}
    return written, advice.replace(str(scripts), "SCRIPTS")


@pytest.mark.parametrize(
    ("level", "output", "offer"),
    [
        (1, False, "With this SHELL line, a crontab's failures alert:"),
        (1, True, "With this SHELL line, a crontab's failures alert, with their output:"),
        (15, True, "With this SHELL line, a crontab's alerts include the output:"),
        (15, False, None),
    ],
)
def test_the_installation_offers_only_what_the_alerts_lack(
    scripts, monkeypatch, capsys, level, output, offer
):
    install(scripts, "@daily root work\n")
    monkeypatch.setattr(cron_logging, "find_log_level", lambda: level)
    command._print_advice([LINE], "sudo tocsin watch host", output=output)
    printed = capsys.readouterr().out
    assert offer in printed if offer else "SHELL" not in printed
    assert (f"SHELL={scripts}/bin/sh\n" in printed) == bool(offer)
    assert ("  sudo tocsin watch host --output\n" in printed) == (not output)
    assert "ansible" not in printed.lower()


def test_a_crontab_with_two_shells_gets_two_lines(scripts):
    written, advice = install(scripts, "@daily root work\nSHELL=/usr/bin/env\n@hourly root work\n")
    assert written == {"/bin/sh", "/bin/bash", "/usr/bin/env"}
    assert "as its first line:\n    SHELL=SCRIPTS/bin/sh\n" in advice
    assert "in place of SHELL=/usr/bin/env:\n    SHELL=SCRIPTS/usr/bin/env\n" in advice


@pytest.mark.parametrize("shell", ["/missing", "/bin/../bin/sh", "/bin/sh;id", "/bin", "", "sh"])
def test_what_is_not_the_plain_path_of_a_shell_gets_no_script(scripts, shell):
    assert install(scripts, f'SHELL="{shell}"\n@daily root work\n') == (
        {"/bin/sh", "/bin/bash"},
        "",
    )


def test_under_enforcing_selinux_nothing_is_written_or_offered(scripts, monkeypatch):
    for module in (shell_setup, cron_results):
        monkeypatch.setattr(module, "is_selinux_enforcing", lambda: True)
    assert install(scripts, "@daily root work\n") == (set(), "")


def test_a_missing_script_is_a_problem_until_the_installation_writes_it(scripts):
    entry = Entry("", "/etc/crontab", shell=f"{scripts}/usr/bin/env")
    [problem] = cron_results.find_missing_scripts([entry])
    assert problem.startswith("/etc/crontab: cron cannot start its jobs")
    assert install(scripts, f"SHELL={entry.shell}\n@daily root work\n")[1] == ""
    assert cron_results.find_missing_scripts([entry]) == []
