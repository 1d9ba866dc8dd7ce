"""Which scripts the installation writes and offers. tests/hosts follows its advice."""

from pathlib import Path

import pytest

from tests.suite.needs import ROOT
from tocsin.standalone.cron import shells
from tocsin.standalone.cron.crontabs import HostCrontab
from tocsin.standalone.cron.shells import SCRIPTS
from tocsin.standalone.runner.installer import Installer
from tocsin.standalone.watch import cron_results, shell_setup
from tocsin.standalone.watch.entries import Entry

pytestmark = pytest.mark.needs("linux")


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
    advice = "\n".join(shell_setup.describe_use([Entry("", "", user="root", command="work")]))
    written = {f"/{path.relative_to(scripts)}" for path in scripts.rglob("*") if path.is_file()}
    return written, advice.replace(str(scripts), "SCRIPTS")


def test_the_manual_shows_the_tasks_that_the_installation_prints(scripts, monkeypatch):
    monkeypatch.setattr(shell_setup, "find_crontabs", lambda: [HostCrontab("root")])
    monkeypatch.setattr(HostCrontab, "read", lambda _: "@daily work\n")
    tasks = install(scripts, "")[1].partition("no job.\n")[2].replace("SCRIPTS", SCRIPTS)
    assert f"```yaml\n{tasks}```" in (ROOT / "docs/monitoring/host-reference.md").read_text()


def test_a_crontab_with_two_shells_gets_two_lines_and_no_task_that_would_merge_them(scripts):
    written, advice = install(scripts, "@daily root work\nSHELL=/usr/bin/env\n@hourly root work\n")
    assert written == {"/bin/sh", "/bin/bash", "/usr/bin/env"}
    assert "as its first line:\n    SHELL=SCRIPTS/bin/sh\n" in advice
    assert "in place of SHELL=/usr/bin/env:\n    SHELL=SCRIPTS/usr/bin/env\n" in advice
    assert "ansible" not in advice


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
