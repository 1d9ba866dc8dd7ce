"""A Docker engine with its own socket and data, no network, and an image of this host's files."""

import json
import re
import shutil
import subprocess
import tarfile
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.support.process import WAIT_TIMEOUT, die_together, wait_until

# The mounts hide the sockets and settings of an engine that the machine may already have.
_START = """
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /opt
[ ! -d /etc/docker ] || mount -t tmpfs tmpfs /etc/docker
dockerd --config-file "$1" &
wait
"""


class Engine:
    def __init__(self, folder):
        self._folder = folder
        self.env = {
            "DOCKER_HOST": f"unix://{folder}/docker.sock",
            "DOCKER_CONFIG": str(folder / "client"),
            "PATH": f"{Path(shutil.which('docker')).parent}:/usr/bin:/bin",
        }

    def docker(self, *arguments, check=True):
        done = subprocess.run(
            ["docker", *arguments], env=self.env,
            capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False,
        )  # fmt: skip
        assert not (check and done.returncode), done.stderr
        return done.stdout

    def build(self, image, programs, scripts):
        """Make an image of some programs, their libraries, and shell scripts by path."""
        archive, script = self._folder / "image.tar", self._folder / "script"
        paths = [shutil.which(program) for program in programs]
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

    def containers(self):
        return self.docker("ps", "--all", "--format", "{{.Names}}").split()

    def processes(self):
        """The process lists of all containers, as one text."""
        return "".join(self.docker("top", name, check=False) for name in self.containers())


@contextmanager
def running_engine():
    # Not below `tmp_path`, because the path of a socket must be short.
    with TemporaryDirectory(prefix="tocsin-docker-") as name:
        engine, config = Engine(Path(name)), Path(name, "daemon.json")
        settings = {
            "hosts": [engine.env["DOCKER_HOST"]],
            "data-root": "/run/data",
            "storage-driver": "vfs",
            "bridge": "none",
            "iptables": False,
            "log-level": "error",
        }
        config.write_text(json.dumps(settings))
        unshare = ("unshare", "--net", "--mount-proc", "--pid", "--kill-child")
        line = [*die_together(), *unshare, "sh", "-ec", _START, "sh", config]
        with subprocess.Popen(line) as daemon:

            def responds():
                assert daemon.poll() is None, "dockerd has exited"
                return engine.docker("ps", check=False)

            try:
                wait_until(responds, "the Docker engine responds", poll=0.2)
                yield engine
            finally:
                engine.docker(
                    "rm", "--force", *engine.docker("ps", "-aq", check=False).split(), check=False
                )
                daemon.kill()
