"""A job's script that begins with ``#!`` runs as its line says, in the job's directory."""

import json
import os
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.integration.standalone import programs
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.needs("linux", "python39")


@pytest.fixture(autouse=True)
def runner(host, node):
    host.define(named={"script": "#!/bin/bash -e\nfalse\necho $0"})
    host.start([node.url], node.key, "--allow-any-command")


def run_script(node, script, shell="/bin/sh", **fields):
    run = node.offer(script, shell=shell, **fields)
    return run.wait()["exit_code"], run.output


SCRIPTS = [
    "#!/bin/bash\nset -eo pipefail\nfalse | gzip >/dev/null\necho done\n",
    '#!/bin/bash -e\necho "$1"; cat\nfalse\necho unreached\n',
    '#! /usr/bin/env bash\n[[ ${BASH_SOURCE[0]} == "$0" ]] && basename "$0"\n',
    '#!/usr/bin/env -S A="b c" bash -eu\necho "$A"\necho "$UNSET" 2>&-\n',
    "#!/usr/bin/env python3\nimport sys\nprint(sys.argv[1:], input(), 'é')\nsys.exit(3)\n",
    '#!/usr/bin/perl -l\nprint "@ARGV ", <STDIN>;\nexit 4;\n',
    "#!/usr/bin/awk -f\nBEGIN { print ARGV[1]; exit 5 }\n",
]


@pytest.mark.slow
def test_a_script_gives_the_result_that_the_kernel_gives_for_its_file(node, tmp_path):
    file = tmp_path / "job"
    for script in SCRIPTS:
        file.write_text(script)
        file.chmod(0o700)
        options = {"env": {"PATH": "/usr/bin:/bin"}, "capture_output": True, "text": True}
        done = subprocess.run([file, "a b"], input="in", check=False, **options)
        for text in (script, "\ufeff" + script.replace("\n", "\r\n")):
            status, output = run_script(node, text, args=["a b"], stdin="in")
            assert (status, output[: len(done.stdout)]) == (done.returncode, done.stdout), text
            assert "unreached" not in output


@pytest.mark.parametrize("line", ["#!/bin/bash -eo pipefail # strict", "#!/usr/bin/env bash -e"])
def test_a_line_that_linux_would_refuse_keeps_its_options(node, line):
    assert run_script(node, f"{line}\necho a\nfalse\necho b", "/bin/bash") == (1, "a\n")


@pytest.mark.parametrize(
    ("line", "shell"),
    [
        ("#!/bin/bash -e", "/bin/dash"),
        ("#!/opt/missing/bash -e", "/bin/sh"),
        ("#!/usr/bin/env missing", "/bin/sh"),
    ],
)
def test_a_chosen_shell_or_a_missing_interpreter_leaves_the_script_to_the_shell(node, line, shell):
    assert run_script(node, f'{line}\nfalse\necho "$0 $1"', shell, args=["a"]) == (0, "job a\n")


PERL = 'print "@ARGV ", <STDIN>; exit 3'


@pytest.mark.parametrize(
    ("shell", "script", "output"),
    [
        pytest.param("perl", PERL, "-a in", id="perl would only check the syntax"),
        pytest.param("perl", f"#!/opt/missing/perl\n{PERL}", "-a in", id="the line's is missing"),
        pytest.param(
            "node",
            "console.log(process.argv[2], require('fs').readFileSync(0, 'utf8')); process.exit(3)",
            "-a in\n",
            id="node would only check the syntax",
            marks=pytest.mark.needs("ui"),
        ),
        pytest.param(
            "php",
            "<?php echo $argv[1], ' ', fgets(STDIN); exit(3);",
            "-a in",
            id="php would look for its settings",
            marks=pytest.mark.needs("php"),
        ),
        pytest.param("bash", 'echo "$0 $1"; exit 3', "job -a\n", id="a shell keeps -c"),
        pytest.param(
            "python3",
            "import sys; print(*sys.argv); sys.exit(3)",
            "-c job -a\n",
            id="python keeps -c, and so the positions of its arguments",
        ),
    ],
)
def test_a_shell_that_cannot_take_text_gets_a_file(node, shell, script, output):
    assert run_script(node, script, shutil.which(shell), args=["-a"], stdin="in") == (3, output)


@pytest.mark.needs("php")
def test_php_does_not_succeed_by_printing_its_script(node):
    run = node.offer("exit(3);", shell=shutil.which("php"))
    assert "begin it with <?php" in run.wait()["error"]


@pytest.mark.parametrize(("shell", "status"), [("/usr/bin/perl", 0), ("/opt/missing/perl", 2)])
def test_a_named_command_can_have_such_a_shell_too(host, node, shell, status):
    fields = f"shell = {json.dumps(shell)}\nscript = 'print 6 * 7'"
    host.config.write_text(f"[commands.named]\n{fields}")
    run = node.offer("named")
    run.wait()
    checked = programs.run(host.program, "runner", "--check", "--config", host.config)
    assert (checked.returncode, run.output) == (status, "" if status else "42")


def test_a_named_command_ignores_its_first_line(node):
    run = node.offer("named")
    assert (run.wait()["exit_code"], run.output) == (0, "named\n")


def test_python_imports_from_the_jobs_directory(node, tmp_path):
    (tmp_path / "shop.py").write_text("print('imported')")
    script = "#!/usr/bin/env python3\nimport shop"
    result = run_script(node, script, "/usr/bin/python3", directory=str(tmp_path))
    assert result == (0, "imported\n")


USERS = [None, pytest.param("nobody", marks=pytest.mark.needs("root"))]
PYTHON = "#!/usr/bin/env python3\nimport os, pathlib\nown = pathlib.Path(__file__)\n"
BASH = "#!/bin/bash\nset -eo pipefail\n"


@pytest.fixture
def directory():
    """A job's directory that every user can enter and write."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder).resolve() / "shop's app"
        path.mkdir()
        for part in (path, path.parent):
            part.chmod(0o777)
        yield path


@pytest.mark.parametrize("user", USERS)
def test_only_its_user_can_read_the_file_and_it_is_gone_after_the_run(node, user):
    script = PYTHON + "for path in (own, *own.parents): print(path, path.stat()[0], path.stat()[4])"
    status, output = run_script(node, script, user=user)
    rows = [line.split() for line in output.splitlines()]
    uid = pwd.getpwnam(user).pw_uid if user else os.geteuid()
    assert status == 0
    assert {(int(mode) & 0o077, int(owner)) for _, mode, owner in rows[:3]} == {(0, uid)}
    assert [path for path, mode, _ in rows if int(mode) & 0o022] == []
    assert not Path(rows[2][0]).exists()


def test_the_file_of_a_killed_supervisor_is_removed_too(host, node):
    script = PYTHON + "print(own, 'begun')\nimport time\ntime.sleep(600)"
    run = node.offer(script, shell="/bin/sh", env={"HOST_FOLDER": str(host.folder)})
    run.wait_for_output("begun")
    path = Path(run.output.split()[0])
    assert path.exists()
    host.kill_supervisors(signal.SIGKILL)
    assert run.wait()["stopped"] == "lost"
    wait_until(lambda: not path.parents[1].exists(), "the file is removed")


@pytest.mark.parametrize("user", USERS)
@pytest.mark.parametrize(
    ("line", "folder"),
    [
        ("#!/bin/sh -e", '$(dirname "$0")'),
        ("#!/bin/sh -e", "${0%/*}"),
        ("#!/bin/bash -eu", '$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")'),
    ],
)
def test_a_shell_scripts_folder_is_the_jobs_directory(node, directory, line, folder, user):
    script = f'{line}\nls -A\ncd "{folder}"\necho rows >dump\necho "$0"\ncd ..\npwd'
    result = run_script(node, script, directory=str(directory), user=user)
    assert result == (0, f"./job\n{directory.parent}\n")
    assert [path.name for path in directory.iterdir()] == ["dump"]


@pytest.mark.parametrize("user", USERS)
@pytest.mark.parametrize("place", ["own.parent", "own.parent.parent"])
def test_another_script_fails_if_it_leaves_files_beside_itself_and_they_stay(node, place, user):
    run = node.offer(PYTHON + f"({place} / 'seen').write_text('x')", shell="/bin/sh", user=user)
    folder = Path(run.wait()["error"].rpartition(" ")[2])
    kept = [(path.name, path.read_text()) for path in folder.rglob("*") if not path.is_dir()]
    shutil.rmtree(folder)
    assert kept == [("seen", "x")]


@pytest.mark.parametrize(
    "use",
    [
        'exec 9<"$0"\nflock -n 9 || exit 0',
        "{ exec 9< ${0}; } 2>/dev/null\nflock -n 9 || exit 0",
        '[ -n "$LOCKED" ] || LOCKED=1 exec flock -n "$0" bash "$0"',
        '[ -n "$LOCKED" ] || LOCKED=1 exec flock -en "$0" "$0" "$@"',
        'ME=$(readlink -f "$0")\n[ -n "$LOCKED" ] || LOCKED=1 exec flock -n "$ME" bash "$ME"',
        'exec >>log 2>&1; LOCK=$0\nexec 9<"$LOCK"\nflock -n 9 || exit 0',
        'exec >>log 2>&1\n(flock -n 9 || exit 0) 9<"$0"',
        'grep -c work "$0"',
        'sed -n 2p "$(realpath "$0")"',
        '[ -n "$1" ] || { "$0" again; exit 0; }',
        '[ -n "$1" ] || { nohup "$0" again & wait; exit 0; }',
    ],
)
@pytest.mark.parametrize("shell", ["sh", "bash"])
def test_a_script_that_needs_its_own_file_does_not_succeed(node, directory, shell, use):
    run = node.offer(f"#!/bin/{shell}\n{use}\necho work", shell="/bin/sh", directory=str(directory))
    result = run.wait()
    assert result.get("exit_code") != 0 or '"$0", which is no file' in result["error"]


@pytest.mark.parametrize(
    "use",
    [
        'exec 9>"$(dirname "$0")/lock"\nflock -n 9',
        '# Not exec 9<"$0"\nflock -n "$0" true',
        "exec 9>lock; flock -n 9; echo 90 | awk '80 < $0 { print }'",
        'usage() { head -3 < "$0"; }\nLOCK="$0.lock"; touch "$LOCK"; exec 9<"$LOCK"; flock -n 9',
        'echo "$0"; ls ./job || mkdir job',
        'echo "usage: $0"; cat missing; missing || printf "again... "; missing',
    ],
)
def test_other_uses_of_its_name_do_not_fail_a_script(node, directory, use):
    run = node.offer(f"#!/bin/bash\n{use}\necho work", shell="/bin/sh", directory=str(directory))
    assert (run.wait()["exit_code"], run.result.get("error")) == (0, None)


@pytest.mark.needs("ui")  # for Node.js
@pytest.mark.parametrize("statement", ["const pad = require('pad')", "import pad from 'pad'"])
def test_node_finds_the_packages_of_the_jobs_directory(node, directory, statement):
    package = directory / "node_modules/pad"
    package.mkdir(parents=True)
    (package / "index.js").write_text("module.exports = 'padded'")
    script = f"#!{shutil.which('node')}\n{statement}\nconsole.log(pad)"
    assert run_script(node, script, directory=str(directory)) == (0, "padded\n")
    assert (package / "index.js").exists()


DOTENV = f"#!{sys.executable}\nimport os, pathlib, dotenv\n"
SHOW_MODE = "\nprint(os.environ.get('MODE', 'dry run'))"

DOTENV_USES = {
    "it searches from the script's file": ("dotenv.load_dotenv()", "MODE=live", "live"),
    "it names the script's folder": (
        "dotenv.load_dotenv(pathlib.Path(__file__).parent / '.env')",
        "MODE=live",
        "live",
    ),
    "the directory has no such file": ("dotenv.load_dotenv()", None, "dry run"),
    "a script that does not ask gets nothing": ("", "MODE=live", "dry run"),
}


@pytest.mark.parametrize(("use", "content", "mode"), DOTENV_USES.values(), ids=list(DOTENV_USES))
def test_python_finds_the_dotenv_of_the_jobs_directory(node, directory, use, content, mode):
    if content:
        (directory / ".env").write_text(content)
    run = node.offer(DOTENV + use + SHOW_MODE, shell="/bin/sh", directory=str(directory))
    assert (run.wait()["exit_code"], run.result.get("error"), run.output) == (0, None, f"{mode}\n")
    assert [path.read_text() for path in directory.iterdir()] == ([content] if content else [])


def test_a_dotenv_that_replaces_the_link_is_kept_and_fails_the_run(node, directory):
    (directory / ".env").write_text("TOKEN=old\n")
    script = DOTENV + "dotenv.set_key(dotenv.find_dotenv(), 'TOKEN', 'new')"
    run = node.offer(script, shell="/bin/sh", directory=str(directory))
    folder = Path(run.wait()["error"].rpartition(" ")[2])
    kept = [path.read_text() for path in folder.rglob(".env")]
    shutil.rmtree(folder)
    assert kept == ["TOKEN='new'\n"]


def test_bash_reads_its_startup_file_from_the_jobs_directory(node, directory):
    (directory / "settings").write_text("DB=shop")
    fields = {"directory": str(directory), "env": {"BASH_ENV": "settings"}}
    assert run_script(node, BASH + "echo $DB", **fields) == (0, "shop\n")


@pytest.mark.parametrize("start", ["cd /", ":"], ids=["with cd", "without cd"])
@pytest.mark.parametrize(
    ("line", "file"),
    [
        pytest.param("#!/bin/bash -l", ".bash_profile", id="a login shell"),
        pytest.param("#!/bin/bash -el --", ".bash_profile", id="among other options"),
        pytest.param("#!/usr/bin/env -S bash --login", ".bash_profile", id="through env"),
        pytest.param("#!/bin/bash -i", ".bashrc", id="an interactive shell"),
        pytest.param("#!/bin/bash", "settings", id="BASH_ENV"),
        pytest.param("#!/bin/sh -l", ".profile", id="sh"),
        pytest.param("#!/usr/bin/env zsh", ".zshenv", id="zsh", marks=pytest.mark.needs("zsh")),
    ],
)
def test_a_script_starts_in_its_directory_whatever_its_startup_file_does(
    node, directory, tmp_path, line, file, start
):
    (tmp_path / file).write_text(f'greet() {{ echo "hello $1"; }}\n{start}')
    env = {"HOME": str(tmp_path), "BASH_ENV": "~/settings" if file == "settings" else ""}
    script = f'{line}\ngreet "$1"; cat; echo "$0"; cd "$(dirname "$0")"; pwd; (exit 3)'
    fields = {"directory": str(directory), "env": env, "args": ["a b"], "stdin": "in\n"}
    status, output = run_script(node, script, **fields)
    assert (status, output.splitlines()[-4:]) == (3, ["hello a b", "in", "./job", str(directory)])


@pytest.mark.parametrize(
    ("line", "guard"),
    [
        pytest.param("#!/bin/bash -l", '[[ ${BASH_SOURCE[0]} == "$0" ]] &&', id="by its name"),
        pytest.param("#!/bin/bash -l", "(return 0 2>/dev/null) ||", id="by a return"),
        pytest.param("#!/bin/bash -l", "return 2>/dev/null;", id="by a bare return"),
        pytest.param("#!/bin/bash -l", "(( ${#BASH_SOURCE[@]} == 1 )) &&", id="by its depth"),
        pytest.param("#!/bin/bash -l", '[[ $(caller) == "0 NULL" ]] &&', id="by its caller"),
        pytest.param(
            "#!/bin/bash -l", "f() { [[ ${FUNCNAME[1]} == main ]]; }; f &&", id="by a function"
        ),
        pytest.param(
            "#!/usr/bin/env zsh",
            "[[ $ZSH_EVAL_CONTEXT == toplevel ]] &&",
            id="by its context",
            marks=pytest.mark.needs("zsh"),
        ),
    ],
)
def test_a_script_that_works_only_if_it_is_not_sourced_does_its_work(node, tmp_path, line, guard):
    result = run_script(node, f"{line}\n{guard} echo work", env={"HOME": str(tmp_path)})
    assert result == (0, "work\n")


@pytest.mark.parametrize(
    ("script", "line"),
    [
        pytest.param("echo a\nfalse\necho b", 3, id="a command"),
        pytest.param("work() {\n  false\n}\nwork", 3, id="in a function"),
        pytest.param("echo false >library\nsource ./library", 3, id="in a library"),
        pytest.param("echo a\nfalse && true", None, id="the last status is no stop"),
    ],
)
def test_a_login_shell_reports_the_line_at_which_it_stops(node, directory, script, line):
    (directory / ".bash_profile").write_text("cd /")
    fields = {"directory": str(directory), "env": {"HOME": str(directory)}}
    result = node.offer(f"#!/bin/bash -le\n{script}", shell="/bin/sh", **fields).wait()
    assert (result["exit_code"], result.get("failed_line")) == (1, line)


def test_only_a_script_gets_the_standard_folders_and_unbuffered_python(host, node):
    show = 'echo "$PATH [$PYTHONUNBUFFERED]"'
    standard = "/usr/bin:/bin:/usr/local/bin:/usr/local/sbin:/usr/sbin:/sbin"
    assert run_script(node, show) == (0, f"{standard} [1]\n")
    assert run_script(node, show, env={"PATH": "/bin", "PYTHONUNBUFFERED": ""}) == (0, "/bin []\n")
    host.define(named=show)
    run = node.offer("named")
    assert (run.wait()["exit_code"], run.output) == (0, "/usr/bin:/bin []\n")


@pytest.mark.parametrize(
    ("script", "line"),
    [
        (BASH + "echo a\ngrep -c nothing /dev/null\necho b", 4),
        ("#!/bin/bash -ex\nn=0\n((n++))", 3),
        (BASH + "work() {\n  echo a\n  false\n}\nwork", 5),
        (BASH + 'echo "$(false; echo a)"\nsize=$(false | wc -c)', 4),
        (BASH + "trap 'echo \"status $?\"; false' EXIT\nsh -c 'exit 7'", 4),
        (BASH + "echo false >library\nsource ./library", 4),
        (BASH + "trap 'echo own trap' ERR\nwork() { false; }\nx=$(work; echo a)\nfalse", None),
        (BASH + "echo a\n[[ -d /missing ]]", 4),
        (BASH + "echo a\n(exit 3)", 4),
        (BASH + "sh -c 'exit 3' | cat", 3),
        (BASH + "echo a\nwhile read -r row; do\n  echo\ndone <missing", None),
        (BASH + "log() { :; }\n[ \"$(sh -c 'echo $PPID')\" = $$ ]\nfalse", 5),
        (BASH + "log() { :; }\n(cd / && sleep 9) &\nsleep .3; cat /proc/$!/comm; kill $!", None),
        (BASH + "trap false EXIT\ntrue", None),
        (BASH + "set +e\nfalse\nset -e\nfalse || true\nexit 3", None),
        ("#!/bin/bash\nfalse\nfalse", None),
        ("#!/bin/sh -e\nfalse", None),
    ],
)
def test_the_line_at_which_bash_stops_is_reported_and_changes_no_output(
    node, directory, script, line
):
    run = node.offer(script, shell="/bin/sh", directory=str(directory))
    result = run.wait()
    (directory / "job").write_text(script)
    (directory / "job").chmod(0o700)
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    done = subprocess.run(["./job"], cwd=directory, check=False, **options)
    assert (result["exit_code"], run.output) == (done.returncode, done.stdout)
    assert result.get("failed_line") == line


@pytest.mark.slow
@pytest.mark.parametrize("keeps", [True, False])
def test_a_script_can_keep_its_background_processes(host, node, keeps):
    fields = {"env": {"HOST_FOLDER": str(host.folder)}, "keep_background": keeps}
    run = node.offer(BASH + "nohup sleep 600 &", shell="/bin/sh", **fields)
    assert ("add `wait`" in run.wait().get("error", "")) != keeps
    assert len(host.sleepers()) == keeps


@pytest.mark.slow
@pytest.mark.needs("root")
@pytest.mark.parametrize("script", [BASH + "echo cleaned", PYTHON + "print('cleaned')"])
def test_a_script_runs_on_a_full_disk(host, node, script):
    """The runner gets a mount namespace, in which its own folders have no room."""
    host.kill()
    Path("/var/lib/tocsin-scripts").mkdir(0o711, exist_ok=True)
    fill = "mount -t tmpfs -o size=4k none {0} && head -c 4096 /dev/zero >{0}/full"
    mounts = " && ".join(map(fill.format, ("/var/lib/tocsin-scripts", "/run")))
    host.program = ["unshare", "--mount", "sh", "-c", f'{mounts} && exec "$@"', "-", *host.program]
    host.start([node.url], node.key, "--allow-any-command")
    run = node.offer(script, shell="/bin/sh")
    assert (run.wait()["exit_code"], run.result.get("error"), run.output) == (0, None, "cleaned\n")
