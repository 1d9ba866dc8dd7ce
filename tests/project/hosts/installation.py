"""What `pip install .` needs on a host that has no network."""

import os
import platform
import shutil
import subprocess
import tomllib
from pathlib import Path

from tests.project.hosts.host import Host
from tests.support.processes.process import INSTALLER_ENVIRONMENT
from tests.support.suite.needs import ROOT, TOOLS

_PYTHON = "--python-version=3.14"
_SYSTEM_PYTHON = "--python-version=3.11.2"
_BUILT_UI = "src/tocsin/ui/static"


def copy_checkout(target: Path) -> None:
    """Copy the working tree with its built web UI, because the host cannot run npm."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(command, cwd=ROOT, text=True).split("\0"):
        if (ROOT / name).is_file():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, target / name)
    shutil.copytree(ROOT / _BUILT_UI, target / _BUILT_UI, dirs_exist_ok=True)


def download_wheels(target: Path) -> None:
    """Fetch the dependencies that pip would choose on Debian 12."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    wanted = [*project["build-system"]["requires"], *project["project"]["dependencies"]]
    wanted += project["project"]["optional-dependencies"]["holidays"]  # As in the guide.
    # pip would evaluate the markers for the Python that runs it.
    resolve = ["uv", "pip", "compile", "--no-annotate", "--no-header", _PYTHON, "-"]
    env = INSTALLER_ENVIRONMENT | {"PATH": os.environ["PATH"]}
    pins = subprocess.check_output(resolve, input="\n".join(wanted), env=env, text=True).split()
    download = ["uv", "tool", "run", "pip", "download", "-qq", "--no-deps", _PYTHON]
    for glibc in ("2014", *(f"_2_{minor}" for minor in range(17, 37))):
        download.append(f"--platform=manylinux{glibc}_{platform.machine()}")
    subprocess.run([*download, f"--dest={target}", *pins], env=env, check=True)


def install_ansible(target: Path) -> Path:
    """Install Ansible into a directory, for the host's ``PYTHONPATH``."""
    command = ["uv", "pip", "install", "-q", _SYSTEM_PYTHON, f"--target={target}", "ansible-core"]
    subprocess.run(command, env=INSTALLER_ENVIRONMENT | {"PATH": os.environ["PATH"]}, check=True)
    return target


def upload_downloads(host: Host, downloads: Path) -> None:
    """Put the checkout in ``/root/checkout``, add Python 3.14, and point pip at the wheels."""
    host.upload(downloads, "/root")
    host.upload(TOOLS / "python314", "/opt/python")
    # An environment that is made through a link would not find this relocated Python's library.
    launcher = '#!/bin/sh\nexec /opt/python/bin/python3.14 "$@"\n'
    host.write("/usr/local/bin/python3.14", launcher, mode=0o755)
    # Its OpenSSL has a trust store of its own. That of a distribution's Python has the system's.
    trust = "import os\nos.environ.setdefault('SSL_CERT_DIR', '/etc/ssl/certs')\n"
    host.write("/opt/python/lib/python3.14/sitecustomize.py", trust, mode=0o644)
    host.write("/etc/pip.conf", "[global]\nno-index = true\nfind-links = /root/wheels\n")
