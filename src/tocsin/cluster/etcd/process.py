"""A node's etcd child process."""

import asyncio
import json
import os
import platform
import shutil
import subprocess
import sys
import threading
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import IO

import structlog

from tocsin.cluster.addresses import Address
from tocsin.cluster.certificates import NodeTls
from tocsin.cluster.etcd.client import require_safe_version
from tocsin.domain.errors import StoreError

log = structlog.stdlib.get_logger("tocsin.cluster")

# An orphaned etcd would keep its ports and data locked. prctl(1, 9): PR_SET_PDEATHSIG, SIGKILL.
_EXIT_WITH_PARENT = """import ctypes, os, sys
if sys.platform == "linux": ctypes.CDLL(None).prctl(1, 9)
if os.getppid() == int(sys.argv[1]): os.execv(sys.argv[2], sys.argv[2:])"""


class EtcdProcess:
    """Starts and stops the node's etcd child process.

    The constructor raises ``StoreError`` if etcd is not installed or its version is unsupported.
    """

    def __init__(
        self,
        *,
        name: str,
        address: Address,
        data: Path,
        quota: int,
        tls: NodeTls | None,
        leader_timeout_ms: int,
    ) -> None:
        self._program = shutil.which("etcd") or ""
        if not self._program:
            raise StoreError(
                "a replicated cluster needs the program etcd; install it (Debian, Ubuntu: apt "
                "install etcd-server), or name an existing etcd with --etcd"
            )
        output = subprocess.run(  # noqa: S603
            [self._program, "--version"],
            capture_output=True,
            text=True,
            check=False,
            env=_build_etcd_environment(),
        )
        version = require_safe_version(output.stdout.partition("\n")[0].rpartition(" ")[2] or "?")
        self._scheme = "http" if tls is None else "https"
        self._data = data
        self._process: subprocess.Popen[bytes] | None = None
        self.last_message = ""
        self.raft_log_lost = False
        """Whether etcd last exited because its disk lacks entries that it had acknowledged."""
        self._flags: dict[str, object] = {
            "name": name,
            "data-dir": data,
            "listen-peer-urls": f"{self._scheme}://{address.etcd_peer.bind_address}",
            "initial-advertise-peer-urls": self.peer_url(address),
            "listen-client-urls": f"{self._scheme}://{address.etcd_client}",
            "advertise-client-urls": f"{self._scheme}://{address.etcd_client}",
            "quota-backend-bytes": quota,
            "heartbeat-interval": 100,
            # An election takes up to twice this, and should end within the leader timeout. Every
            # start of a cluster waits for one, hence the upper bound.
            "election-timeout": min(5_000, max(700, round(0.35 * leader_timeout_ms))),
            "pre-vote": "true",
            # Entries are large, and stay in memory until a snapshot.
            "snapshot-count": 2_000,
            "max-wals": 2,
            # The strict check rejects membership changes for 5 s after each one. Members join
            # safely as learners, and Tocsin checks for a majority before removing one.
            "strict-reconfig-check": "false",
            # Jobs may be allowed to call this machine by HTTP, and must not reach etcd.
            "enable-grpc-gateway": "false",
            "logger": "zap",
            "log-level": "warn",
        }
        if version < (3, 8):
            self._flags["max-snapshots"] = 2
        if tls is not None:
            for side in ("", "peer-"):
                self._flags[f"{side}cert-file"] = tls.certificate
                self._flags[f"{side}key-file"] = tls.key
                self._flags[f"{side}trusted-ca-file"] = tls.authority
                self._flags[f"{side}client-cert-auth"] = "true"
            # Behind NAT and in Kubernetes, a member's source address differs from its own.
            prefix = "experimental-" if version < (3, 6) else ""
            self._flags[f"{prefix}peer-skip-client-san-verification"] = "true"

    def peer_url(self, address: Address) -> str:
        """Return a node's etcd peer URL."""
        return f"{self._scheme}://{address.etcd_peer}"

    @property
    def has_data(self) -> bool:
        """Whether etcd's data directory holds a write-ahead log from an earlier run."""
        return any(self._data.glob("member/wal/*.wal"))

    @property
    def is_running(self) -> bool:
        """Whether the etcd process is running."""
        return self._process is not None and self._process.poll() is None

    def start(self, members: Mapping[str, str], *, founds: bool) -> None:
        """Start etcd; ``members`` (peer URLs by name) is used only if etcd has no data yet."""
        flags = {
            **self._flags,
            "initial-cluster": ",".join(f"{name}={url}" for name, url in members.items()),
            "initial-cluster-state": "new" if founds else "existing",
            "initial-cluster-token": os.urandom(8).hex(),
        }
        command = [self._program, *(f"--{name}={value}" for name, value in flags.items())]
        self._process = subprocess.Popen(  # noqa: S603
            [sys.executable, "-I", "-S", "-c", _EXIT_WITH_PARENT, str(os.getpid()), *command],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=_build_etcd_environment(),
            process_group=0,  # Shield etcd from Ctrl-C; the node needs it during shutdown.
        )
        threading.Thread(target=self._read_output, args=[self._process.stdout], daemon=True).start()
        log.info("etcd.started", pid=self._process.pid)

    async def stop(self) -> None:
        """Terminate etcd, and kill it after 2 seconds; acknowledged writes are safe either way."""
        if self._process is not None:
            self._process.terminate()
            with suppress(subprocess.TimeoutExpired):
                await asyncio.to_thread(self._process.wait, 2)
            self._process.kill()
            self._process.wait()

    async def delete_data(self) -> None:
        """Stop etcd and delete its data."""
        await self.stop()
        await asyncio.to_thread(shutil.rmtree, self._data)

    def _read_output(self, output: IO[bytes]) -> None:
        self.last_message, is_final = "", False
        with output:
            for line in output:
                text = line.decode(errors="replace").strip()
                try:
                    record = json.loads(text)
                    text = ": ".join(str(record[key]) for key in ("msg", "error") if key in record)
                    ends = record["level"] in {"fatal", "panic"}
                except ValueError, KeyError, TypeError:
                    ends = text.startswith(("panic", "flag provided"))
                log.debug("etcd.said", text=text)
                if not is_final:  # A stack trace follows.
                    self.last_message, is_final = text[:500], ends
        self.raft_log_lost = "raft log corrupted, truncated, or lost" in self.last_message


def _build_etcd_environment() -> dict[str, str]:
    """Return a clean environment, so that etcd inherits no ``ETCD_…`` or proxy settings."""
    # Version 3.4 starts on ARM only with this variable.
    arm = platform.machine() in {"aarch64", "arm64"}
    return {"ETCD_UNSUPPORTED_ARCH": "arm64"} if arm else {}
