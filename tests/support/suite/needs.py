"""The programs and system features that tests need: how each is found and installed.

python -m tests.support.suite.needs NAME…     install these, or fail
"""

import fcntl
import os
import shutil
import subprocess
import sys
import threading
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from tools import ui

ROOT = Path(__file__).parents[3]
TOOLS = ROOT / ".tools"

GET_CONDA = "bash <(curl -L micro.mamba.pm/install.sh)"

_DEBOOTSTRAP = "debootstrap debian-archive-keyring iproute2"

_conda_lock = threading.Lock()


def extend_path() -> None:
    """Put what is installed in ``.tools`` on the ``PATH``, behind the system's programs."""
    added = ["/usr/sbin", "/sbin", TOOLS / "bin"]
    added += [TOOLS / name / "bin" for name, one in NEEDS.items() if isinstance(one, Program)]
    folders = [*os.get_exec_path(), *(str(one) for one in added if Path(one).is_dir())]
    os.environ["PATH"] = os.pathsep.join(dict.fromkeys(folders))


def _succeeds(*command: object, **env: str) -> bool:
    """Run a command, and show its output only if it fails."""
    done = subprocess.run(
        list(map(str, command)),
        env=os.environ | env,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    if done.returncode:
        print(done.stdout[-2_000:], file=sys.stderr, flush=True)
    return done.returncode == 0


@cache
def _apt_is_ready() -> bool:
    if os.geteuid() != 0 or not shutil.which("apt-get"):
        return False
    _succeeds("apt-get", "update", "-qq")  # One unreachable source does not stop an installation.
    return True


def _apt_install(packages: str) -> bool:
    if not _apt_is_ready():
        return False
    print(f"Installing {packages} with apt", flush=True)
    command = "apt-get -o DPkg::Lock::Timeout=300 install -qq -y --no-install-recommends"
    # RUNLEVEL=1 keeps the packages' services from starting.
    return _succeeds(
        *command.split(), *packages.split(), DEBIAN_FRONTEND="noninteractive", RUNLEVEL="1"
    )


def _conda_install(name: str, package: str) -> None:
    if conda := next(filter(None, map(shutil.which, ("micromamba", "mamba", "conda"))), None):
        print(f"Installing {package} from conda-forge", flush=True)
        shutil.rmtree(TOOLS / name, ignore_errors=True)
        options = ("--quiet", "--yes", "--override-channels", "--channel", "conda-forge")
        with _conda_lock:
            _succeeds(conda, "create", *options, "--prefix", TOOLS / name, package)


@dataclass(frozen=True)
class Need(ABC):
    """Something that a test can name in ``pytest.mark.needs``."""

    name: str

    @abstractmethod
    def is_present(self) -> bool: ...

    def is_complete(self) -> bool:
        """Whether an installation would add nothing."""
        return self.is_present()

    @abstractmethod
    def install(self) -> None:
        """Install it if this user can do so without being asked anything."""

    def remedy(self) -> str:
        """The command that provides it."""
        return f"make programs ARGS={self.name}"


class Feature(Need):
    """A property of the machine. Its absence is no failure, even in CI."""

    def install(self) -> None:
        """Nothing can be installed."""


class Linux(Feature):
    def is_present(self) -> bool:
        return sys.platform == "linux"

    def remedy(self) -> str:
        return "the same command, on Linux"


@dataclass(frozen=True)
class Namespaces(Feature):
    """The right to create them, which containers and some systems withhold."""

    unshare: str
    """The options with which ``unshare`` must succeed."""

    def is_present(self) -> bool:
        if not shutil.which("unshare"):
            return False
        probe = ["unshare", *self.unshare.split(), "true"]
        return subprocess.run(probe, capture_output=True, check=False).returncode == 0

    def remedy(self) -> str:
        return "docker run --privileged …" if os.geteuid() == 0 else "sudo make test-slow"


@dataclass(frozen=True)
class Program(Need):
    """Commands from a Debian package or, failing that, from conda-forge in ``.tools/NAME``."""

    commands: str = ""
    """All of them are required. The default is the name."""
    apt: str = ""
    conda: str = ""
    brew: str = ""

    def is_present(self) -> bool:
        return all(map(shutil.which, (self.commands or self.name).split()))

    def install(self) -> None:
        if not (self.apt and _apt_install(self.apt)) and self.conda:
            _conda_install(self.name, self.conda)

    def remedy(self) -> str:
        if self.brew and sys.platform == "darwin":
            return f"brew install {self.brew}"
        if self.apt and (shutil.which("apt-get") or not self.conda):
            return f"sudo apt install {self.apt}"
        return GET_CONDA


class Pinned(Program):
    """A version from conda-forge that the system's copy does not replace."""

    def is_present(self) -> bool:
        return (TOOLS / self.name / "bin" / self.commands).exists()


class Postgres(Program):
    """The system's version and the newest one: the schema is tested on both."""

    def is_present(self) -> bool:
        return bool(self.servers())

    def is_complete(self) -> bool:
        return bool(self._system_servers() and self._own_servers())

    def install(self) -> None:
        if not self._system_servers():
            _apt_install(self.apt)
        if not self._own_servers():
            _conda_install(self.name, self.conda)

    def servers(self) -> list[Path]:
        return self._system_servers() + self._own_servers()

    def _system_servers(self) -> list[Path]:
        found = [*Path("/usr/lib/postgresql").glob("*/bin/postgres"), shutil.which("postgres")]
        for homebrew in ("/opt/homebrew", "/usr/local"):
            found += Path(homebrew).glob("opt/postgresql@*/bin/postgres")
        return [Path(one).resolve() for one in found if one]

    def _own_servers(self) -> list[Path]:
        return list((TOOLS / self.name).glob("bin/postgres"))


class Chromium(Program):
    """The build without a window if there is one: it needs a third of the time."""

    def is_present(self) -> bool:
        return self.path() is not None

    def install(self) -> None:
        if not _apt_install("chromium-headless-shell"):
            super().install()

    def path(self) -> str | None:
        names = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome")
        on_macos = "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"
        return next(filter(None, map(shutil.which, (*names, on_macos))), None)


class Promtool(Program):
    def install(self) -> None:
        super().install()
        extend_path()
        if not self.is_present():
            _apt_install("promtool")  # Debian 13 has a package of its own for it.


class Rotel(Program):
    """The OTLP collector. It links to Python's shared library, and has no build after 3.13."""

    def is_present(self) -> bool:
        return self.path().exists()

    def install(self) -> None:
        super().install()
        python = TOOLS / self.name / "bin/python"
        _succeeds("uv", "pip", "install", "--python", python, "rotel>=0.0.1a15")

    def path(self) -> Path:
        return self.libraries() / "python3.13/site-packages/rotel/rotel-agent"

    def libraries(self) -> Path:
        return TOOLS / self.name / "lib"


class Cron(Program):
    """Debian's cron, and the library that spares a test the wait for the next minute."""

    def is_present(self) -> bool:
        return super().is_present() and self.faketime() is not None

    def faketime(self) -> Path | None:
        return next(Path("/usr/lib").glob("*/faketime/libfaketime.so.1"), None)


class GoCron(Program):
    """Go, and the source of the library with which Kubernetes reads schedules."""

    gopath = Path("/usr/share/gocode")

    def is_present(self) -> bool:
        return super().is_present() and (self.gopath / "src/github.com/robfig/cron").is_dir()


class History(Program):
    """Git and the commits of earlier releases, which an archive or a shallow clone lacks."""

    def is_present(self) -> bool:
        if not super().is_present():
            return False
        command = ["git", "-C", str(ROOT), "rev-parse", "--is-shallow-repository"]
        return subprocess.run(command, capture_output=True, check=False).stdout == b"false\n"

    def remedy(self) -> str:
        if not shutil.which("git"):
            return super().remedy()
        return "git fetch --unshallow" if (ROOT / ".git").exists() else "git clone, not an archive"


class WebUi(Need):
    """Node.js, the packages in ``ui/``, and the pages built from the current sources."""

    def is_present(self) -> bool:
        return ui.is_built() and (ui.UI / "node_modules").is_dir() and bool(shutil.which("node"))

    def install(self) -> None:
        print("Building the web UI", flush=True)
        if _succeeds(sys.executable, ui.__file__, "npm", "--version"):
            _succeeds(sys.executable, ui.__file__, "build")


@dataclass(frozen=True)
class NodePackages(Need):
    """Packages from npm, each given as ``NAME@VERSION``, in a folder of their own."""

    packages: tuple[str, ...]

    def is_present(self) -> bool:
        modules = TOOLS / self.name / "node_modules"
        folders = [modules / package.rpartition("@")[0] for package in self.packages]
        return all(folder.is_dir() for folder in folders) and bool(shutil.which("node"))

    def install(self) -> None:
        print(f"Installing {self.name} from npm", flush=True)
        options = ("--no-audit", "--no-fund", "--prefix", TOOLS / self.name)
        _succeeds(sys.executable, ui.__file__, "npm", "install", *options, *self.packages)


class Peers(Need):
    """Clients of other servers. They have an environment of their own, with older libraries."""

    def is_present(self) -> bool:
        wanted, installed = self._lists()
        return installed.exists() and installed.read_bytes() == wanted.read_bytes()

    def install(self) -> None:
        wanted, installed = self._lists()
        print("Installing the clients of healthchecks.io from PyPI", flush=True)
        home = TOOLS / self.name
        if _succeeds("uv", "venv", "--clear", "--python", sys.executable, home) and _succeeds(
            "uv", "pip", "install", "--python", home / "bin/python", "--requirement", wanted
        ):
            shutil.copyfile(wanted, installed)

    def _lists(self) -> tuple[Path, Path]:
        return (
            ROOT / "tests/integration/healthchecks/requirements.txt",
            TOOLS / self.name / "requirements.txt",
        )


class SystemdHost(Program):
    """The files of a Debian 12 installation, and the program that boots them."""

    tree = TOOLS / "systemd-host/bookworm"
    packages = (
        "systemd,systemd-sysv,dbus,libpam-systemd,cron,sudo,procps,tzdata,"
        "python3,python3-venv,curl,ca-certificates,openssl"
    )

    def is_present(self) -> bool:
        return super().is_present() and self.tree.is_dir()

    def install(self) -> None:
        if not (super().is_present() or _apt_install(self.apt)):
            return
        self.tree.parent.mkdir(parents=True, exist_ok=True)
        with self.tree.with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not self.tree.is_dir():
                self._build()

    def remedy(self) -> str:
        return f"sudo {Need.remedy(self)}"

    def _build(self) -> None:
        print(f"Installing Debian {self.tree.name} with debootstrap", flush=True)
        partial = self.tree.with_suffix(".partial")
        shutil.rmtree(partial, ignore_errors=True)
        options = ("--variant=minbase", f"--include={self.packages}")
        # In a mount namespace, so that an interrupted run leaves nothing mounted.
        if _succeeds("unshare", "--mount", "debootstrap", *options, self.tree.name, partial):
            partial.rename(self.tree)


class CronieHost(SystemdHost):
    """The same with Red Hat's cron, which Debian packages since version 13."""

    tree = TOOLS / "cronie-host/trixie"
    packages = SystemdHost.packages.replace(",cron,", ",cronie,")


class DebianTree(SystemdHost):
    """The files of a Debian 12 with no more than the base of the container image has."""

    tree = TOOLS / "debian-tree/bookworm"
    packages = "ca-certificates,netbase,tzdata"


class DockerTree(SystemdHost):
    """Debian 13's Docker, in a tree, so that the machine gets no Docker service."""

    tree = TOOLS / "docker/trixie"
    packages = "docker.io,docker-cli,iptables,iproute2,ca-certificates"


class ServicesTree(SystemdHost):
    """The programs that stand in for the other images of the Compose clusters."""

    tree = TOOLS / "services-tree/trixie"
    packages = "postgresql-17,redis-server,haproxy,busybox"


POSTGRES = Postgres("postgres", apt="postgresql", conda="postgresql=18", brew="postgresql@18")
CHROMIUM = Chromium("chromium", apt="chromium", brew="--cask google-chrome")
GO_CRON = GoCron("go-cron", "go", apt="golang-go golang-github-robfig-cron-dev")
ROTEL = Rotel("rotel", conda="python=3.13")

NEEDS: dict[str, Need] = {
    one.name: one
    for one in (
        Linux("linux"),
        Namespaces("root", "--net --mount"),
        Namespaces("user-namespaces", "--map-root-user --mount"),
        WebUi("ui"),
        NodePackages("oidc-provider", ("oidc-provider@9.16.1",)),
        NodePackages("sentry-node", ("@sentry/node@11.27.0", "node-cron@4.6.2")),
        Peers("peers"),
        POSTGRES,
        CHROMIUM,
        GO_CRON,
        ROTEL,
        History("git", apt="git", brew="git"),
        Promtool("promtool", apt="prometheus", conda="prometheus", brew="prometheus"),
        Pinned("kubectl", "kubectl", conda="kubernetes-client=1.34"),
        Pinned("kubernetes", "kube-apiserver", conda="kubernetes-server=1.34"),
        Pinned("python39", "python3.9", conda="python=3.9"),
        Pinned("python310", "python3.10", conda="python=3.10"),
        Pinned("python314", "python3.14", conda="python=3.14"),
        Pinned("node26", "node", conda="nodejs=26"),
        Pinned("python315", "python3.15", conda="python=3.15"),
        Pinned("rabbitmq", "rabbitmq-server", conda="rabbitmq-server=4"),
        Cron("cron", apt="cron libfaketime"),
        SystemdHost(
            "systemd-host",
            "debootstrap systemd-nspawn ip pgrep",
            apt="debootstrap debian-archive-keyring systemd-container iproute2 procps",
        ),
        CronieHost(
            "cronie-host",
            "debootstrap systemd-nspawn ip pgrep",
            apt="debootstrap debian-archive-keyring systemd-container iproute2 procps",
        ),
        DebianTree("debian-tree", "debootstrap ip", apt=_DEBOOTSTRAP),
        DockerTree("docker", "debootstrap ip", apt=_DEBOOTSTRAP),
        ServicesTree("services-tree", "debootstrap ip", apt=_DEBOOTSTRAP),
        Program("actionlint", conda="actionlint", brew="actionlint"),
        Program("borg", apt="borgbackup", conda="borgbackup", brew="borgbackup"),
        Program("busybox", apt="busybox"),
        Program("curl", apt="curl", brew="curl"),
        Program("dnsmasq", apt="dnsmasq-base", brew="dnsmasq"),
        Program("docker-compose", conda="docker-compose>=2.24", brew="docker-compose"),
        Pinned("docker-buildx", "docker-buildx", conda="docker-buildx>=0.17"),
        # Later versions refuse that Buildx, because it does not report its version.
        Pinned("docker-compose2", "docker-compose", conda="docker-compose=2.40.1"),
        Program("etcd", "etcd etcdctl", apt="etcd-server etcd-client", brew="etcd"),
        Program("faketime", apt="faketime", conda="libfaketime"),
        Program("go", apt="golang-go", brew="go"),
        Program("helm", conda="kubernetes-helm>=3.14,<5", brew="helm"),
        Program("jq", apt="jq", conda="jq", brew="jq"),
        Program("nftables", "ip nft", apt="iproute2 nftables"),
        Program("nginx", apt="nginx-light", brew="nginx"),
        Program("openssl", apt="openssl", conda="openssl", brew="openssl"),
        Program("pgbouncer", apt="pgbouncer", brew="pgbouncer"),
        Program("php", apt="php-cli", conda="php", brew="php"),
        Program("powershell", "pwsh", conda="powershell"),
        Program("redis", "redis-server", apt="redis-server", conda="redis-server", brew="redis"),
        Program("serf", apt="serf"),
        Program("shellcheck", apt="shellcheck", conda="shellcheck", brew="shellcheck"),
        Program("squid", "squid openssl", apt="squid openssl"),
        Program("strace", apt="strace"),
        Program("systemd-analyze", apt="systemd"),
        Program("vault", conda="vault"),
        Program("wget", apt="wget", brew="wget"),
        Program("zsh", apt="zsh", brew="zsh"),
    )
}


def missing(names: Iterable[str]) -> list[Need]:
    """Those of a test's needs that are absent. An absent feature makes the programs irrelevant."""
    absent = [NEEDS[name] for name in sorted(names) if not _is_present(name)]
    return [one for one in absent if isinstance(one, Feature)][:1] or absent


@cache
def _is_present(name: str) -> bool:
    extend_path()
    return NEEDS[name].is_present()


declared: set[str] | None = None
"""The needs of the test that is running; ``None`` outside pytest."""


def require(name: str) -> None:
    """Fail unless it is present and declared, so that a full machine notices a missing marker."""
    assert declared is None or name in declared, f'mark this test with needs("{name}")'
    assert _is_present(name), f"{name} is missing: {NEEDS[name].remedy()}"


def installable(names: Collection[str]) -> Collection[str]:
    """A test's needs, unless the machine could not run it anyway."""
    return [] if any(isinstance(need, Feature) for need in missing(names)) else names


def install(names: Iterable[str]) -> None:
    """Install those that are absent, as far as this user can. Other processes wait meanwhile."""
    wanted = [NEEDS[name] for name in sorted(names)]
    conda_only = [need for need in wanted if isinstance(need, Program) and not need.apt]
    others = [need for need in wanted if need not in conda_only]
    TOOLS.mkdir(exist_ok=True)
    with (TOOLS / "install.lock").open("w") as lock, ThreadPoolExecutor() as threads:
        fcntl.flock(lock, fcntl.LOCK_EX)
        list(threads.map(_install_in_order, (conda_only, others)))
    extend_path()
    _is_present.cache_clear()


def _install_in_order(wanted: list[Need]) -> None:
    extend_path()
    # One call of apt is much faster than several. If it fails, each program tries by itself.
    plain = [need for need in wanted if type(need) is Program and not need.is_present()]
    if len(packages := [need.apt for need in plain if need.apt]) > 1:
        _apt_install(" ".join(packages))
    for need in wanted:
        extend_path()
        if not need.is_complete():
            need.install()


def main(names: list[str]) -> int:
    if unknown := set(names) - set(NEEDS):
        print(f"Unknown: {', '.join(unknown)}. Choose from {', '.join(NEEDS)}.", file=sys.stderr)
        return 2
    install(names)
    absent = [NEEDS[name] for name in names if not _is_present(name)]
    for one in absent:
        print(f"{one.name} is missing: {one.remedy()}", file=sys.stderr)
    return 1 if absent else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
