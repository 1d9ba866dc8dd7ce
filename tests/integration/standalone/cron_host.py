"""A crontab whose lines really run, with stand-in programs, under the watcher or after adoption."""

import os
import pwd
import subprocess
import threading
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from unittest.mock import patch

from tocsin.api.runners import crontabs as route
from tocsin.standalone.adopt import command, drift, plan
from tocsin.standalone.adopt.command_files import file_path, write_command
from tocsin.standalone.cron.crontabs import HostCrontab
from tocsin.standalone.cron.lines import read_lines
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.watch.cron_results import find_shell
from tocsin.standalone.watch.cron_runs import CronRuns
from tocsin.standalone.watch.entries import Entry

USER = pwd.getpwuid(os.getuid()).pw_name
HTTP = "the web server"
STAND_IN = '#!/bin/sh\necho "$0" >> "$HOME/ran"\n[ "$0" != "$FAILING" ] && echo done\n'


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        with (self.server.folder / "ran").open("a") as ran:
            print(HTTP, file=ran)
        self.send_response(500 if self.server.is_failing else 200)
        self.end_headers()
        self.wfile.write(b"error" if self.server.is_failing else b"OK")

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()

    def log_message(self, *_):
        pass


class _Converter:
    """The server's part in an adoption, without HTTP."""

    runner = "db-1"

    def call(self, action, body, timeout=0):
        if action == "check":
            return {"schedule_errors": []}
        return {"lines": route._convert(body, self.runner, 0)}


class CronHost:
    def __init__(self, folder, web):
        self.folder, self._web = folder, web
        self.url = f"http://127.0.0.1:{web.server_port}"
        self.crontab = HostCrontab(str(folder / "crontab"))
        self.files = ConfigFiles(folder / "runner.toml")
        self.files.path.touch(0o600)
        self.files.directory.mkdir(0o700)
        self.moved = {}
        """The name of each adopted line's command, by the line's number."""

    def install(self, *programs):
        for program in programs:
            path = self.folder / (program if "/" in program else f"bin/{program}")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(STAND_IN)
            path.chmod(0o755)

    def write(self, lines):
        """Write a crontab of commands, comments and variables; return its parsed lines."""
        text = "".join(
            f"{line}\n" if line.startswith(("#", "SHELL=", "DIR=")) else f"@hourly {USER} {line}\n"
            for line in lines
        )
        text = text.replace("ROOT", str(self.folder)).replace("URL", self.url)
        self.crontab.path.write_text(text)
        return list(read_lines(text, ""))

    def run(self, script, shell="/bin/sh", variables=(), failing=""):
        """Return the exit status, and the programs that ran. One of them may be made to fail."""
        ran = self.folder / "ran"
        ran.write_text("")
        self._web.is_failing = failing == HTTP
        own = {"HOME": str(self.folder), "PATH": f"{self.folder}/bin:/usr/bin:/bin"}
        done = subprocess.run(
            [shell, "-c", script],
            env={**dict(variables), **own, "FAILING": failing},
            cwd=self.folder,
            capture_output=True,  # This also waits for work in the background.
            check=False,
        )
        return done.returncode, set(ran.read_text().splitlines())

    def watch(self, line, failing=""):
        """Run a line as cron does; return the watcher's report, and the programs that ran."""
        shell = find_shell(line)
        status, ran = self.run(line.command.replace("\\%", "%"), shell, line.settings, failing)
        runs = CronRuns({}, strict_guards=False, output=False)
        runs.logs_results = True
        runs.set_entries([Entry("key", "", user="root", command=line.command, shell=shell)])
        error = f"(CRON) error (grandchild #8 failed with exit status {status})"
        texts = [f"(root) CMD ([8] {line.command})", *[error] * bool(status), "(root) END ([8] )"]
        fields = {"_BOOT_ID": "b", "_PID": "7", "_UID": "0", "__REALTIME_TIMESTAMP": "1"}
        reports = [report for text in texts for report in runs.read(fields | {"MESSAGE": text})]
        return reports[-1], ran

    def run_job(self, line, failing=""):
        """Run the command that has replaced a line, and return its exit status."""
        job = self.files.config.commands[self.moved[line.number]]
        return self.run(job.script, job.shell, job.env, failing)[0]

    def adopt(self, *options, starts_at=1):
        """Run ``runner adopt``. It writes the files; tests/project/hosts has the handover."""

        def move(plans, files, _):
            for moving in plans:
                for name in moving.staged:
                    file_path(files, name).unlink()
                for line in moving.moving:
                    path = file_path(files, line.command)
                    write_command(path, moving.origin_of(line), line.table, starts_at)
                    self.moved[line.number] = line.command
            return 0

        self.files.reload()
        replaced = [
            (plan, "find_crontabs", lambda _: [self.crontab]),
            (drift, "find_crontabs", lambda: [self.crontab]),
            (plan, "find_obstacle", lambda *_, **__: ""),
            (plan, "find_pam_service", str),
            (plan, "check_command", lambda *_: None),
            (command, "_lock_files", lambda: self.files),
            (command, "_connect", lambda *_: _Converter()),
            (command, "back_up", lambda *_: "backups"),
            (command, "move_to_runner", move),
        ]
        with ExitStack() as stack:
            for module, name, value in replaced:
                stack.enter_context(patch.object(module, name, value))
            status = command.main(["--yes", *options])
        self.files.reload()
        assert not self.files.errors
        return status


@contextmanager
def cron_host(folder: Path):
    with HTTPServer(("127.0.0.1", 0), _Handler) as web:
        web.folder = folder
        thread = threading.Thread(target=web.serve_forever, args=[0.01])
        thread.start()
        try:
            yield CronHost(folder, web)
        finally:
            web.shutdown()
            thread.join()
