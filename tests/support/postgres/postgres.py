"""A real PostgreSQL, and databases on it."""

import atexit
import contextlib
import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from functools import cache
from pathlib import Path

import psycopg

from tests.support.processes.process import (
    WAIT_TIMEOUT,
    WaitTimeout,
    die_together,
    free_port,
    wait_until,
)
from tests.support.suite.needs import POSTGRES, require

_NOBODY = 65_534
"""PostgreSQL refuses to run as root; who is root runs it as this user."""

_numbers = itertools.count(1)


class PostgresServer:
    """One server process with a directory of its own, which can be killed and started again."""

    def __init__(
        self,
        *,
        version: int | None = None,
        durable: bool = False,
        settings: dict[str, str] | None = None,
        standby_of: int | None = None,
    ) -> None:
        """With ``standby_of``, a streaming replica of the server on that port."""
        self._version = version or default_version()
        self._bin = _binaries(self._version)
        self._data = _new_data_folder()
        self._base = self._data.parent
        self._settings = {
            "fsync": "on" if durable else "off",
            "full_page_writes": "on" if durable else "off",
            "shared_buffers": "128MB",
            "max_connections": "300",
            "max_wal_size": "2GB",
            "unix_socket_directories": "",
        } | (settings or {})
        self.port = free_port()
        self._process: subprocess.Popen[bytes] | None = None
        if standby_of is None:
            _run("cp", "-Rp", f"{_empty_cluster(self._bin)}/.", self._data)
        else:
            _run(
                self._bin / "pg_basebackup", "-D", self._data, "-d", self.url(port=standby_of),
                "--write-recovery-conf", "--checkpoint=fast", "--no-sync",
            )  # fmt: skip
        atexit.register(self.remove)

    @property
    def binaries(self) -> Path:
        """The folder of its programs, those of clients among them."""
        return self._bin

    @property
    def data(self) -> Path:
        """The folder of its files."""
        return self._data

    @property
    def pid(self) -> int:
        """The process id of its postmaster; all others are children of that."""
        assert self._process is not None, "it does not run"
        return self._process.pid

    def children(self) -> list[int]:
        """The ids of its other processes."""
        listed = Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text()
        return [int(one) for one in listed.split()]

    def url(self, database: str = "postgres", *, port: int | None = None) -> str:
        """Where a database of this server is, perhaps through a proxy on another port."""
        return f"postgresql://postgres@127.0.0.1:{port or self.port}/{database}"

    def start(self) -> PostgresServer:
        """Start and wait until it answers."""
        options = [f"-c{name}={value}" for name, value in self._settings.items()]
        (self._data / "postmaster.pid").unlink(missing_ok=True)
        with (self._base / "log").open("ab") as log:
            self._process = subprocess.Popen(
                [
                    *die_together(),
                    str(self._bin / "postgres"),
                    "-D",
                    str(self._data),
                    "-p",
                    str(self.port),
                    *options,
                ],
                stdout=log,
                stderr=log,
                start_new_session=True,
                **_as_nobody(),  # type: ignore[arg-type]
            )
        give_up = time.monotonic() + WAIT_TIMEOUT
        while True:
            try:
                psycopg.connect(self.url(), connect_timeout=2).close()
            except psycopg.OperationalError as error:
                if time.monotonic() > give_up:
                    raise WaitTimeout((self._base / "log").read_text()[-2_000:]) from error
                time.sleep(0.05)
            else:
                return self

    def freeze(self) -> None:
        """Suspend all of it. The kernel still accepts connections and answers keepalives."""
        os.kill(self.pid, signal.SIGSTOP)
        for child in self.children():
            os.kill(child, signal.SIGSTOP)

    def kill(self) -> None:
        """Kill all of it with SIGKILL, as a crash of the machine would."""
        assert self._process is not None
        # Each of its children leads a group of its own. It must start no others meanwhile.
        self._process.send_signal(signal.SIGSTOP)
        children = self.children()
        self._process.kill()
        for child in children:
            with contextlib.suppress(ProcessLookupError):
                os.kill(child, signal.SIGKILL)
        self._process.wait()
        self._process = None
        wait_until(lambda: not any(map(_runs, children)), "all of its processes are gone")

    def stop(self, how: signal.Signals = signal.SIGINT) -> None:
        """Stop: SIGINT cuts all connections (fast), SIGTERM waits for them (smart)."""
        if self._process is not None:
            self._process.send_signal(how)
            self._process.wait(60)
            self._process = None

    def remove(self) -> None:
        """Kill what runs, and delete everything."""
        if self._process is not None and sys.platform == "linux":
            self.kill()
        self.stop(signal.SIGQUIT)
        shutil.rmtree(self._base, ignore_errors=True)

    def create(self, *, template: str = "template1", disk: Path | None = None) -> str:
        """A new database, by its URL. With ``disk``, its tables are in that empty folder."""
        name = f"t{os.getpid()}_{next(_numbers)}"
        statement = f'CREATE DATABASE "{name}" TEMPLATE "{template}"'
        if self._version >= 15 and self._settings["fsync"] == "off":
            statement += " STRATEGY FILE_COPY"  # It takes half the CPU time.
        if disk:
            os.chown(disk, self._data.stat().st_uid, -1)
            self.execute(f"CREATE TABLESPACE {name} LOCATION '{disk}'")
            statement += f" TABLESPACE {name}"
        self.execute(statement)
        return self.url(name)

    def drop(self, url: str) -> None:
        """Delete a database, whoever uses it."""
        self.execute(f'DROP DATABASE IF EXISTS "{url.rpartition("/")[2]}" WITH (FORCE)')

    def execute(self, statement: str, database: str = "postgres") -> list[tuple[object, ...]]:
        """Run a statement outside of a transaction."""
        with psycopg.connect(self.url(database), autocommit=True) as conn:
            cursor = conn.execute(statement.encode())
            return cursor.fetchall() if cursor.description else []


def _run(*command: str | Path) -> None:
    subprocess.run(command, check=True, capture_output=True, **_as_nobody())


def _new_data_folder() -> Path:
    """Return an empty folder of the server's user, inside a temporary one for its other files."""
    base = Path(tempfile.mkdtemp(prefix="tocsin-pg-"))
    base.chmod(0o711)
    (base / "data").mkdir(0o700)
    if os.getuid() == 0:
        for folder in (base, base / "data"):
            os.chown(folder, _NOBODY, _NOBODY)
    return base / "data"


@cache
def _empty_cluster(binaries: Path) -> Path:
    """The files of a new server. Copying them is much cheaper than `initdb`."""
    data = _new_data_folder()
    atexit.register(shutil.rmtree, data.parent, ignore_errors=True)
    options = ("-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C.UTF-8", "-N")
    _run(binaries / "initdb", "-D", data, *options)
    return data


@cache
def shared_server() -> PostgresServer:
    """The server of this test process, not durable; it ends with the process."""
    return PostgresServer().start()


@cache
def _template() -> str:
    from tocsin.store.postgres import migrate

    url = shared_server().create()
    migrate(url)
    return url.rpartition("/")[2]


def new_database() -> str:
    """The URL of a database with empty tables; it ends with the process."""
    require("postgres")
    return shared_server().create(template=_template())


def _as_nobody() -> dict[str, object]:
    if os.getuid() != 0:
        return {}
    return {"user": _NOBODY, "group": _NOBODY, "extra_groups": [], "cwd": "/"}


@cache
def installed() -> dict[int, Path]:
    """The folder of the programs of each major version on this machine."""
    return {
        int(re.findall(rb"\d+", subprocess.check_output([one, "--version"]))[0]): one.parent
        for one in POSTGRES.servers()
    }


def default_version() -> int:
    """The newest one installed, unless ``TOCSIN_TEST_POSTGRES`` names another."""
    require("postgres")
    return int(os.environ.get("TOCSIN_TEST_POSTGRES", max(installed())))


@cache
def _binaries(version: int) -> Path:
    assert version in installed(), f"PostgreSQL {version} is not among {sorted(installed())}"
    found = installed()[version]
    if os.getuid() != 0:
        return found
    try:
        subprocess.run(
            [str(found / "postgres"), "--version"],
            check=True,
            capture_output=True,
            **_as_nobody(),  # type: ignore[call-overload]
        )
    except OSError, subprocess.CalledProcessError:
        # It lies where only root may look.
        copy = Path(tempfile.mkdtemp(prefix="tocsin-pg-bin-"))
        copy.chmod(0o755)
        shutil.copytree(found.parent, copy, dirs_exist_ok=True, symlinks=True)
        atexit.register(shutil.rmtree, copy, ignore_errors=True)
        return copy / "bin"
    return found


def _runs(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False
