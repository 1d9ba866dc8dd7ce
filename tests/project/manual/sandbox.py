"""A node, receivers and a shell in which the examples of one page run in order.

Nothing leaves the machine: addresses are rewritten to loopback, the node's egress rules allow only
the receivers, curl connects only to the node, and the shell has only the programs listed here.
"""

import json
import re
import shlex
import shutil
import subprocess
import sys
from contextlib import closing
from functools import cached_property
from pathlib import Path

import tocsin.client
from tests.project.manual.pages import Unclassified, programs
from tests.support.channels.slack import TOKEN, fake_slack
from tests.support.delivery.listener import listening
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import (
    KEY,
    WAIT_TIMEOUT,
    Tocsin,
    free_port,
    run_tocsin,
    tocsin_command,
)

FILTERS = ("cat", "jq", "openssl", "sed", "sort", "uniq", "echo", "tee")
SIGNING_KEY = "whsec_" + "A" * 32
JOB = {"name": "sample", "schedule": {"cron": "0 2 * * *"}, "target": {"log": "sample"}}
NODE_ADDRESS = re.compile(
    r"(https?://)?(localhost|127\.0\.0\.1|10\.0\.0\.\d+):8080"
    r"|https://(tocsin|other)\.example\.com(:8443)?"
    r"|https://healthchecks\.io"  # Tocsin has its API.
)
FIRST_IN_SHELL = re.compile(r"(?:^|(?<=\$\())tocsin ([\w ./:=-]+)(?= [>|] |\))")
"""A plain command whose output is redirected, piped or substituted."""


class Sandbox:
    def __init__(self, folder, stack):
        self.folder, self._stack = folder, stack
        self.receiver = stack.enter_context(listening())
        self.slack = stack.enter_context(fake_slack())
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.last_file = json.dumps(JOB)
        """The content of a file that a command reads but no example has written."""
        self.env = {
            "PATH": str(folder / "bin"),
            "HOME": str(folder),
            "LANG": "C.UTF-8",
            "TOCSIN_SERVER": self.url,
            "TOCSIN_KEY": KEY,
            "DJANGO_SETTINGS_MODULE": "settings",
        }
        (folder / "settings.py").touch()
        (folder / "crontab").write_text("0 2 * * * /opt/backup.sh --all\n")
        (folder / "bin").mkdir()
        only_node = f"--connect-to ::127.0.0.1:{self.port}"
        self._scripts = {name: f'exec {shutil.which(name)} "$@"' for name in FILTERS} | {
            "tocsin": f'exec {shlex.join(tocsin_command())} "$@"',
            "curl": f'exec {shutil.which("curl")} -q --fail-with-body {only_node} "$@"',
            "diff": f'{shutil.which("diff")} "$@"; [ $? -lt 2 ]',
            "crontab": 'if [ "$1" = -l ]; then cat ~/crontab; else cat "$1" > ~/installed; fi',
        }
        for name, script in self._scripts.items():
            (folder / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
            (folder / "bin" / name).chmod(0o755)

    @cached_property
    def node(self):
        """The node, started on first use, with what the manual assumes a reader has."""
        ports = (self.port, self.receiver.port, self.slack.port, REFUSED)
        env = {
            "TOCSIN_EGRESS_ALLOW": ",".join(f"127.0.0.1:{port}" for port in ports),
            "TOCSIN_COMPAT": "job-scheduler,scheduled-db,task-scheduler,distributed-scheduler",
            "TOCSIN_APPRISE": "true",
            "TOCSIN_COMPAT_KEY": KEY,
        }
        node = self._stack.enter_context(self._server("node", env, ["--port", str(self.port)]))
        node.start()
        node.post("/jobs", JOB)
        node.post("/monitors", {"name": "sample", "schedule": {"every": "1d"}, "grace": "1h"})
        node.post("/channels", self.slack_channel("on-call"))
        return node

    def _server(self, name, env, options):
        env = env | {"TOCSIN_EGRESS_DENY": "*"}
        options = [*options, "--host", "127.0.0.1"]
        database = self.folder / f"{name}.db"
        return closing(Tocsin(self.folder, database=database, env=env, options=options, name=name))

    def slack_channel(self, name):
        settings = {"token": TOKEN, "channel": "#ops", "api_url": self.slack.url}
        return {"name": name, "kind": "slack", "settings": settings}

    def request(self, method, path, body=None):
        response = self.node.client.request(method, f"/api/v1{path}", json=body)
        assert response.is_success, f"{method} {path}: {response.status_code} {response.text}"

    def rewrite(self, text):
        """Replace addresses with local ones, and abbreviated credentials with valid ones."""
        receiver = f"127.0.0.1:{self.receiver.port}"
        for pattern, replacement in (
            (NODE_ADDRESS, self.url),
            (r"https://hooks\.slack\.com/services/[\w/…]+", self.slack.hook),
            (r"postgresql://\S+", "sqlite:///other.db"),
            (
                rf"\b(\w+?)s?://(?!127\.0\.0\.1:({self.port}|{self.slack.port})\b)[^/\s'\",]+",
                rf"\1://{receiver}",
            ),
            (r"xoxb-[\w-]+\"", f'{TOKEN}", "api_url": "{self.slack.url}"'),
            (r"tcs_\w*…|(?<==)…", KEY),
            (r"whsec_\w*…", SIGNING_KEY),
            (r"\bport=\d+", "port=0"),
            (r"^sudo -u tocsin /opt/tocsin/bin/", ""),
        ):
            text = re.sub(pattern, replacement, text)
        return text

    def shell(self, command):
        """Run a command line, require that it succeeds, and return its output."""
        command = re.sub(r"(?<= -- )/opt/\S+", "echo", self.rewrite(command))
        started = programs(command) | set(re.findall(r" -- (\S+)", command))
        if unknown := started - {"export", "umask", *self._scripts}:
            raise Unclassified(f"no rule runs or exempts {', '.join(sorted(unknown))}")
        if re.search(r">\s*/(?!dev/null)", command):
            raise Unclassified("it writes outside the working directory")
        words = shlex.split(command, comments=True)
        if "serve" in words:
            self._serve(words)
            return ""
        command = FIRST_IN_SHELL.sub(self._run_ahead, self._with_prerequisites(command), count=1)
        if words[0] == "export":
            output = self.run("/bin/bash", "-ec", f"{command}\n{shutil.which('env')} -0")
            self.env = dict(pair.split("=", 1) for pair in output.split("\0") if pair)
            assert all(self.env.values()), "a command substitution printed nothing"
            assert self.env["TOCSIN_SERVER"] == self.url
        elif "/api/v1/events" in command:  # It never ends.
            line = ["/bin/bash", "-c", f"exec {command} --include"]
            with subprocess.Popen(line, env=self.env, stdout=subprocess.PIPE, text=True) as curl:
                output = curl.stdout.readline()
                curl.kill()
            assert " 200 " in output
        elif words[0] == "tocsin" and not re.search(r"[|<>$&;]", command):
            # It needs no shell, and a fork saves the imports.
            words = shlex.split(command, comments=True)[1:]
            done = run_tocsin(*words, env=self.env, cwd=self.folder, stdin=KEY)
            output = done.stdout
            assert done.returncode == 0, output
        else:
            output = self.run("/bin/bash", "-eo", "pipefail", "-c", command)
            if words[0] == "curl":  # Channel tests and batches report failures with status 200.
                assert not re.search(r'"(error":"|problem":\{)', output), output
        return output

    def _run_ahead(self, match):
        """Run a command in a fork, and return one that gives its output to the shell."""
        done = run_tocsin(
            *match[1].split(), env=self.env, cwd=self.folder, stdin=KEY, stderr=subprocess.PIPE
        )
        assert done.returncode == 0, done.stdout + done.stderr
        (self.folder / "output").write_text(done.stdout, "utf-8")
        return "cat output"

    def _with_prerequisites(self, command):
        node = self.node
        for name in re.findall(r"(?<= )[\w-]+\.(?:yaml|ndjson)\b", command):
            if not (self.folder / name).exists():
                is_yaml = name.endswith("yaml")
                text = self.last_file if is_yaml else json.dumps(JOB | {"name": "new"})
                (self.folder / name).write_text(text)
        if script := re.search(r"--script ([\w-]+\.sh)", command):
            (self.folder / script[1]).write_text(self.last_file)
        if namespace := re.search(r"--namespace (\S+) export", command):
            node.post(f"/jobs?namespace={namespace[1]}", JOB)
        if "runs show" in command:
            execution = node.post("/jobs/sample/trigger", expect=202)
            return re.sub(r"[0-9a-f-]{36}", execution["id"], command)
        if "login --show" in command:
            self.shell("tocsin login")
        if re.search("database (backup|compact)", command):
            return f"{command} --database {node.database_url()}"
        if "database copy" in command:
            self.shell("tocsin migrate --database sqlite:///other.db")
        return command

    def _serve(self, words):
        """Start a second node with an empty database, and stop it when it is ready."""
        at = words.index("serve")
        env = self.env | dict(word.split("=", 1) for word in words[: at - 1])
        name = f"serve-{len(list(self.folder.glob('*.log')))}"
        with self._server(name, env, [*words[at + 1 :], "--port", "0"]) as server:
            assert "Warning: " not in server.start().log()

    def python(self, source):
        assert self.node.alive
        if "tocsin_client" in source:
            self.install_client()
        self.run(sys.executable, "-c", self.rewrite(source))

    def install_client(self):
        """Let programs in the folder import the library by the name of the smaller package."""
        if not (package := self.folder / "tocsin_client").exists():
            package.symlink_to(Path(tocsin.client.__file__).parent)

    def run(self, *argv):
        """Run a program and return its output. Prompts are answered with the key."""
        result = subprocess.run(
            argv, cwd=self.folder, env=self.env, input=KEY,
            capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False,
        )  # fmt: skip
        assert result.returncode == 0, f"exit {result.returncode}: {result.stdout}{result.stderr}"
        return result.stdout
