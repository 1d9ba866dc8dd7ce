"""What every workload is given."""

import base64
import contextlib
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from tests.support.postgres.postgres import PostgresServer, installed
from tests.support.processes.process import Receiver, Tocsin

from bench import nginx
from bench.hosts import Network
from bench.jobs import SECRETS
from bench.nginx import Nginx
from bench.nodes import Cluster, PostgresNode

AnyReceiver = Receiver | Nginx
"""What is called; both note every arrival."""

MASTER_KEY = base64.b64encode(os.urandom(32)).decode()
"""Without one, a node on PostgreSQL has no secrets and signs no call."""


@dataclass(kw_only=True)
class Bench:
    """One run of the benchmarks."""

    home: Path
    quick: bool
    runs: int
    env: Mapping[str, str] = field(default_factory=dict)
    """Settings of the nodes beyond the defaults."""
    flamegraphs: Path | None = None
    """Where profiles are drawn; ``None``: nowhere."""
    sizes: tuple[int, ...] = ()
    """The numbers of jobs for ``active-jobs``; empty for its default."""
    jobs: int | None = None
    """Jobs of a burst; ``None``: as it is."""
    baseline: Path | None = None
    """The ``tocsin`` program of the version to compare with."""
    program: Path | None = None
    """The ``tocsin`` program to measure, if not this one."""
    seconds: int = 300
    """The length of a sustained run."""
    rate: int | None = None
    """Its calls per second; ``None`` for the highest that holds."""
    first_rate: int | None = None
    """The rate at which the search for that begins, if not the default."""
    kind: str | None = None
    """The kind of job for ``features`` and ``profile-steady``; ``None`` for their default."""
    phases: tuple[str, ...] = ()
    """The phases of ``heavy`` after its first; empty for all."""
    executions: int = 5_000_000
    """The size of the history of 400 days."""
    built: dict[Any, Any] = field(default_factory=dict)
    """The databases with history that exist so far."""
    _began: float = field(default_factory=time.monotonic)

    @property
    def burst_size(self) -> int:
        """How many jobs a burst has."""
        return self.jobs or (2_000 if self.quick else 10_000)

    @cached_property
    def of_baseline(self) -> Bench:
        """The same run for the version to compare with, which writes its own history."""
        home = Path(tempfile.mkdtemp(dir=self.home))
        other = replace(self, home=home, program=self.baseline, built={})
        other.server = self.server
        return other

    def say(self, text: str) -> None:
        """Tell who waits what is going on, on standard error."""
        seconds = time.monotonic() - self._began
        sys.stderr.write(f"[{seconds:6.1f} s] {text}\n")
        sys.stderr.flush()

    @contextlib.contextmanager
    def node(self) -> Iterator[Tocsin]:
        """A node with an empty SQLite file, ready; as it is out of the box but for ``env``."""
        with self.cluster() as cluster:
            yield cluster.first

    @contextlib.contextmanager
    def cluster(
        self,
        *,
        postgres: bool = False,
        nodes: int = 1,
        processes: int = 1,
        network: Network | None = None,
        prefix: Sequence[str] = (),
        program: Path | None = None,
        template: Path | str | None = None,
        env: Mapping[str, str] | None = None,
    ) -> Iterator[Cluster]:
        """A node with an empty SQLite file, or nodes on an empty PostgreSQL database; all ready.

        Each of the nodes may consist of several processes. ``prefix`` precedes their command, and
        ``program`` is the ``tocsin`` of another version, which creates its own tables. With
        ``template``, the database is a copy of that file or of the database of that name.
        """
        program = program or self.program
        env = {"TOCSIN_SECRET_KEY": MASTER_KEY, **(env or {}), **self.env}
        env |= network.env if network else {}
        prefix = (*prefix, *(network.prefix if network else ()))
        with self.directory() as directory:
            if not postgres:
                cluster = Cluster([Tocsin(directory, env=env, prefix=prefix)])
                if template:
                    shutil.copy(template, cluster.first.database)
                    os.sync()
            else:
                if template:
                    url = self.copy_database(str(template))
                else:
                    url = self.server.create() if program else self.database()
                options = ("--processes", str(processes)) if processes > 1 else ()
                made = [
                    PostgresNode(
                        directory, env=env, options=options, prefix=prefix, name=f"node-{number}"
                    )
                    for number in range(nodes)
                ]
                for one in made:
                    one.url = url
                cluster = Cluster(made, server=self.server, url=url)
            try:
                for node in cluster.nodes:
                    node.program = program
                    node.start()
                if postgres:
                    cluster.wait_for_nodes(nodes * processes)
                cluster.set_secrets(SECRETS)
                yield cluster
            finally:
                cluster.close()
                if postgres:
                    self.server.drop(cluster.url)

    @cached_property
    def server(self) -> PostgresServer:
        """A PostgreSQL server as it is out of the box, durable, that ends with this process."""
        self.say("starting PostgreSQL")
        # The oldest is that of the distribution.
        return PostgresServer(durable=True, version=min(installed(), default=None)).start()

    def database(self) -> str:
        """The URL of a new database with empty tables."""
        return self.server.create(template=self._template)

    def copy_database(self, template: str) -> str:
        """The URL of a new copy of the database of that name."""
        name = f"copy_{time.monotonic_ns()}"
        # Since version 15, a copy goes through the write-ahead log by default.
        strategy = "STRATEGY FILE_COPY" if min(installed()) >= 15 else ""
        self.server.execute(f'CREATE DATABASE {name} TEMPLATE "{template}" {strategy}')
        return self.server.url(name)

    @cached_property
    def _template(self) -> str:
        from tocsin.store.postgres import migrate

        url = self.server.create()
        migrate(url)
        return url.rpartition("/")[2]

    @contextlib.contextmanager
    def receiver(self) -> Iterator[AnyReceiver]:
        """A receiver with an empty log: nginx where it is installed, otherwise our own."""
        with self.directory() as directory:
            receiver = Nginx(directory) if nginx.program() else Receiver(directory)
            try:
                yield receiver
            finally:
                receiver.close()

    @contextlib.contextmanager
    def fast_receiver(self) -> Iterator[Nginx]:
        """nginx with an empty log, for rates that our own receiver would limit."""
        with self.directory() as directory, contextlib.closing(Nginx(directory)) as receiver:
            yield receiver

    @contextlib.contextmanager
    def slow_receiver(self, *, host: str = "127.0.0.1") -> Iterator[Receiver]:
        """A receiver with an empty log that can take its time; nginx answers at once, always."""
        with self.directory() as directory:
            receiver = Receiver(directory, host=host)
            try:
                yield receiver
            finally:
                receiver.close()

    @contextlib.contextmanager
    def directory(self) -> Iterator[Path]:
        """An empty directory."""
        with tempfile.TemporaryDirectory(dir=self.home, ignore_cleanup_errors=True) as name:
            yield Path(name)
