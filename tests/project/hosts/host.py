"""A Debian host: a container that boots its own systemd, on an overlay of a shared tree."""

import secrets
import shlex
import subprocess
from pathlib import Path

from tests.support.processes.process import WAIT_TIMEOUT, die_together, wait_until
from tests.support.suite.needs import SystemdHost

SERVER_NAME = "tocsin.example.com"

_REBOOT_STATUS = 133
_LOGIN = ("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8")
# These would act on the real machine's disks, or wait for a terminal or the internet.
_MASKED_UNITS = (
    "apt-daily.timer",
    "apt-daily-upgrade.timer",
    "console-getty.service",
    "e2scrub_all.timer",
    "e2scrub_reap.service",
    "fstrim.timer",
)

# Both scripts run in a private mount namespace, so the real machine needs no systemd.
_FIND_CGROUP = """
mount -t tmpfs tmpfs /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
cgroup=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/$1
"""
_BOOT = f"""{_FIND_CGROUP}
mkdir "$cgroup"
echo 0 > "$cgroup/cgroup.procs"
mount -t tmpfs tmpfs /run
mount -t overlay overlay -o "lowerdir=$2,upperdir=changes,workdir=work" root
exec systemd-nspawn --boot --directory=root --machine="$3" --register=no --keep-unit \
    --console=read-only --link-journal=no --resolv-conf=off --timezone=off
"""
_REMOVE_CGROUP = f"""{_FIND_CGROUP}
[ ! -d "$cgroup" ] || find "$cgroup" -depth -type d -delete
"""


class Host:
    """It shares the network of the thread that boots it. ``folder`` stores its changed files."""

    def __init__(self, folder: Path, name: str, tree: Path = SystemdHost.tree) -> None:
        self.name = name
        self._tree = tree
        self._folder = folder
        self._cgroup = f"tocsin-test-{secrets.token_hex(6)}"
        self._container: subprocess.Popen[bytes] | None = None
        self._init_pid = 0
        etc = folder / "changes/etc"
        for directory in (etc / "systemd/system", folder / "work", folder / "root"):
            directory.mkdir(parents=True)
        (etc / "hostname").write_text(f"{name}\n")
        (etc / "hosts").write_text(f"127.0.0.1 localhost\n127.0.0.1 {name} {SERVER_NAME}\n")
        (etc / "machine-id").write_text(f"{secrets.token_hex(16)}\n")
        (etc / "resolv.conf").write_text("")
        for unit in _MASKED_UNITS:
            (etc / "systemd/system" / unit).symlink_to("/dev/null")

    def boot(self) -> None:
        """Return when systemd has started all enabled units."""
        unshare = ("unshare", "--mount-proc", "--pid", "--kill-child")
        script = ("sh", "-ec", _BOOT, "sh", self._cgroup, self._tree.resolve(), self.name)
        with (self._folder / "console.log").open("ab") as console:
            self._container = subprocess.Popen(
                [*die_together(), *unshare, *script],
                cwd=self._folder,
                stdin=subprocess.DEVNULL,
                stdout=console,
                stderr=console,
            )
        self._init_pid = wait_until(self._find_init, f"systemd starts on {self.name}")
        self.run("systemctl is-system-running --wait", check=False)

    def reboot(self) -> None:
        assert self._container
        self.run("systemctl reboot", check=False)  # The shutdown may end the command itself.
        assert self._container.wait(2 * WAIT_TIMEOUT) == _REBOOT_STATUS
        self.power_off()
        self.boot()

    def shut_down(self) -> None:
        """Stop its services in order. The files remain for the next `boot`."""
        assert self._container
        self.run("systemctl poweroff", check=False)
        self._container.wait(2 * WAIT_TIMEOUT)
        self.power_off()

    def power_off(self) -> None:
        """Kill all its processes. The files remain for the next `boot`."""
        if self._container:
            self._container.kill()
            self._container.wait()
        self._container, self._init_pid = None, 0
        remove = ("unshare", "--mount", "sh", "-ec", _REMOVE_CGROUP, "sh", self._cgroup)
        wait_until(
            lambda: subprocess.run(remove, capture_output=True, check=False).returncode == 0,
            f"the processes of {self.name} end",
        )

    @property
    def is_running(self) -> bool:
        return bool(self._init_pid)

    def run(
        self,
        command: str,
        *,
        user: str = "root",
        stdin: str = "",
        check: bool = True,
        timeout: float = WAIT_TIMEOUT,
    ) -> subprocess.CompletedProcess[str]:
        """Run a command line in bash, in the user's home. ``stdout`` includes standard error."""
        done = self._execute(f"exec 2>&1\n{command}", stdin.encode(), user, timeout)
        output = (done.stdout + done.stderr).decode(errors="replace")
        print(f"{user}@{self.name}$ {command}\n{output}", end="")
        assert not (check and done.returncode), f"{command}: status {done.returncode}\n{output}"
        return subprocess.CompletedProcess(command, done.returncode, output)

    def read(self, path: str) -> str:
        return self._transfer(f"cat {shlex.quote(path)}").decode()

    def exists(self, path: str) -> bool:
        return self._execute(f"test -e {shlex.quote(path)}").returncode == 0

    def write(
        self, path: str, content: str | bytes, *, mode: int = 0o644, owner: str = "root"
    ) -> None:
        """Create or replace a file, with any missing directories."""
        data = content.encode() if isinstance(content, str) else content
        self._transfer(f"install -D -m {mode:o} -o {owner} /dev/stdin {shlex.quote(path)}", data)

    def upload(self, directory: Path, path: str) -> None:
        """Copy the contents of a directory of the real machine."""
        archive = subprocess.check_output(["tar", "-cC", directory, "."])
        self._transfer(f"mkdir -p {shlex.quote(path)} && tar -xC {shlex.quote(path)}", archive)

    def add_user(self, name: str) -> None:
        """Create an account that may use sudo without a password."""
        self.run(f"useradd --create-home --shell /bin/bash {name}")
        self.write(f"/etc/sudoers.d/{name}", f"{name} ALL=(ALL:ALL) NOPASSWD: ALL\n", mode=0o440)

    def trust(self, authority: Path) -> None:
        """Add a CA's certificate to those of the system."""
        self.write("/usr/local/share/ca-certificates/private.crt", authority.read_bytes())
        self.run("update-ca-certificates")

    def _transfer(self, command: str, data: bytes = b"") -> bytes:
        done = self._execute(command, data)
        assert done.returncode == 0, done.stderr.decode()
        return done.stdout

    def _execute(
        self, command: str, stdin: bytes = b"", user: str = "root", timeout: float = WAIT_TIMEOUT
    ) -> subprocess.CompletedProcess[bytes]:
        assert self.is_running, f"{self.name} is powered off"
        enter = ("nsenter", "--all", f"--target={self._init_pid}")
        become = ("/usr/bin/setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups")
        shell = ("/usr/bin/env", *_LOGIN, "bash", "-c", f"cd 2>/dev/null; {command}")
        return subprocess.run(
            [*enter, *become, "--reset-env", *shell],
            input=stdin,
            capture_output=True,
            timeout=timeout,
            start_new_session=True,  # No prompt may open the terminal of the tests.
            check=False,
        )

    def _find_init(self) -> int:
        """The pid of its systemd once that accepts commands, or 0."""
        assert self._container
        assert self._container.poll() is None, (self._folder / "console.log").read_text()
        for nspawn in _children(self._container.pid):
            for pid in _children(nspawn, "--exact", "systemd"):
                if Path(f"/proc/{pid}/root/run/systemd/private").exists():
                    return pid
        return 0


def _children(parent: int, *pattern: str) -> list[int]:
    command = ["pgrep", f"--parent={parent}", *pattern]
    return list(map(int, subprocess.run(command, capture_output=True, check=False).stdout.split()))
