"""A Docker engine with its own socket, data and namespaces, which runs from a tree of Debian 13.

It neither uses nor disturbs an engine that the machine may have, and it needs no image registry.
"""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.support.processes.network import Host
from tests.support.processes.process import WAIT_TIMEOUT, die_together, wait_until
from tests.support.suite.needs import TOOLS, DockerTree

BUILD_TIMEOUT = 1_800.0
"""Seconds for a command that may build an image, or start a cluster."""

_TREE = DockerTree.tree.resolve()
_NAMESPACES = ("unshare", "--cgroup", "--mount-proc", "--pid", "--kill-child")
_ENTER_CGROUP = 'echo $$ >"$0/cgroup.procs"; exec "$@"'

# Only the programs and their settings come from the tree, so a container can mount a test's files.
# The empty /run hides the sockets of the machine's own engine.
_START = """tree=$1 folder=$2
mount -t cgroup2 cgroup2 /sys/fs/cgroup
cp --archive "$tree/etc" "$folder"
cp --remove-destination /etc/resolv.conf /etc/hosts "$folder/etc"
mount --bind "$folder/etc" /etc
mount --bind -o ro "$tree/usr" /usr
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /opt
exec tini-static -- dockerd --config-file "$folder/daemon.json"
"""

# Builds can download only in the engine's own network. That choice is part of the keys of the build
# cache, so every build must make it, or it would not find the steps of an earlier one.
_BUILDX = f"""#!/bin/sh
buildx={shlex.quote(str(TOOLS))}/docker-buildx/bin/docker-buildx
case " $* " in
*" bake "*) sed 's/"context":/"network": "host", &/' | "$buildx" "$@" --allow network.host ;;
*" build "*) "$buildx" "$@" --network=host ;;
*) "$buildx" "$@" ;;
esac
"""


def _read_unless_gone(path: Path) -> str:
    try:
        return path.read_text()
    except OSError:
        return ""


class Engine:
    """``env`` makes the ``docker`` command, and so Compose and ``make``, use this engine."""

    def __init__(self, folder: Path, data: Path) -> None:
        self._folder, self._data = folder, data
        self._daemon: subprocess.Popen[bytes] | None = None
        self.env = {
            "DOCKER_HOST": f"unix://{folder}/docker.sock",
            "DOCKER_CONFIG": str(folder),
            "PATH": f"{folder}/bin:/usr/bin:/bin",
        }
        plugins = folder / "cli-plugins"
        plugins.mkdir()
        (plugins / "docker-compose").symlink_to(TOOLS / "docker-compose2/bin/docker-compose")
        (plugins / "docker-buildx").write_text(_BUILDX)
        (plugins / "docker-buildx").chmod(0o755)
        (folder / "bin").mkdir()
        (folder / "bin/docker").symlink_to(_TREE / "usr/bin/docker")

    def start(self, network: Host | None) -> None:
        """Start in a network namespace, where bridges and published ports are real.

        With ``None``, builds can download. The engine then shares the machine's network, and
        adds neither a bridge nor a firewall rule to it.
        """
        settings: dict[str, object] = {
            "hosts": [self.env["DOCKER_HOST"]],
            "data-root": str(self._data),
            "log-level": "error",
        }
        if network is None:
            settings |= {"bridge": "none", "iptables": False, "ip-forward": False, "ip-masq": False}
        else:
            settings["dns"] = ["127.0.0.1"]  # An unknown name fails at once, not after a timeout.
        (self._folder / "daemon.json").write_text(json.dumps(settings))
        self._cgroup().mkdir()
        command = [
            *die_together(),
            *("sh", "-ec", _ENTER_CGROUP, str(self._cgroup())),
            *(network.prefix if network else ()),
            *(*_NAMESPACES, "sh", "-ec", _START, "sh", str(_TREE), str(self._folder)),
        ]
        path = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
        daemon = self._daemon = subprocess.Popen(
            command, env=path, stdin=subprocess.DEVNULL, start_new_session=True
        )

        def responds() -> str:
            assert daemon.poll() is None, "dockerd has exited"
            return self.docker("ps", check=False)

        wait_until(responds, "the Docker engine responds", poll=0.2)

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        """Stop as in a shutdown. SIGKILL ends all containers at once, as a power cut does."""
        daemon, self._daemon = self._daemon, None
        if daemon is None:
            return
        if daemon.poll() is None:
            init = Path(f"/proc/{daemon.pid}/task/{daemon.pid}/children").read_text()
            os.kill(int(init), how)
            daemon.wait(WAIT_TIMEOUT)
        for folder, _, _ in os.walk(self._cgroup(), topdown=False):
            Path(folder).rmdir()

    @contextmanager
    def downloading(self) -> Iterator[None]:
        """Run with the machine's network until the end of the block."""
        self.start(None)
        try:
            yield
        finally:
            self.stop()

    def _cgroup(self) -> Path:
        """The containers' control groups are below that of the tests."""
        mounts = map(str.split, Path("/proc/self/mounts").read_text().splitlines())
        root = next(mount[1] for mount in mounts if mount[2] == "cgroup2")
        own = Path("/proc/self/cgroup").read_text().rpartition("0::/")[2].strip()
        return Path(root, own, self._folder.name)

    def docker(self, *arguments: str | Path, check: bool = True, stdin: str = "") -> str:
        done = subprocess.run(
            ["docker", *arguments], env=self.env, input=stdin,
            capture_output=True, text=True, timeout=BUILD_TIMEOUT, check=False,
        )  # fmt: skip
        assert not (check and done.returncode), done.stderr[-8_000:]
        return done.stdout

    def build(self, image: str, programs: Sequence[str], scripts: Mapping[str, str]) -> None:
        """Make an image of some programs, their libraries, and shell scripts by path."""
        archive, script = self._folder / "image.tar", self._folder / "script"
        paths = [shutil.which(program) or program for program in programs]
        linked = subprocess.run(["ldd", *paths], capture_output=True, text=True, check=False)
        with tarfile.open(archive, "w", dereference=True) as tar:
            for library in set(re.findall(r"(/\S+) \(0x", linked.stdout)):
                tar.add(library)
            for path in paths:
                tar.add(path, f"bin/{Path(path).name}")
            for path, text in scripts.items():
                script.write_text(f"#!/bin/sh\n{text}\n")
                script.chmod(0o755)
                tar.add(script, path)
        self.docker("import", archive, image)

    def containers(self) -> list[str]:
        return self.docker("ps", "--all", "--format", "{{.Names}}").split()

    def processes(self) -> str:
        """The command lines in all containers, as one text. `docker top` would need `ps`."""
        lines = []
        for listing in self._cgroup().glob("docker/*/cgroup.procs"):
            for pid in _read_unless_gone(listing).split():
                lines.append(_read_unless_gone(Path("/proc", pid, "cmdline")))
        assert lines, "no process of any container was found"
        return "\n".join(lines).replace("\0", " ")

    def clear(self) -> None:
        """Remove all containers, volumes and networks. Images and the build cache stay."""
        if containers := self.containers():
            self.docker("rm", "--force", *containers)
        self.docker("volume", "prune", "--all", "--force")
        self.docker("network", "prune", "--force")


@contextmanager
def stopped_engine(data: Path | None = None) -> Iterator[Engine]:
    """An engine to be started. Its images are kept only if it has a folder for its ``data``."""
    # Not below `tmp_path`, because the path of a socket must be short.
    with TemporaryDirectory(prefix="tocsin-docker-") as name:
        engine = Engine(Path(name), data or Path(name, "data"))
        try:
            yield engine
        finally:
            engine.stop(signal.SIGKILL)


@contextmanager
def running_engine() -> Iterator[Engine]:
    """An engine without images, in a network without a way out."""
    with ExitStack() as stack, stopped_engine() as engine:
        engine.start(Host(stack))
        yield engine
