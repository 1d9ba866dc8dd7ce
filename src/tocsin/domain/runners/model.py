"""Runners: programs on other hosts that take and execute commands."""

import re
from enum import StrEnum

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.value import Value

LABEL = re.compile(r"[a-z0-9][a-z0-9._-]{0,99}")
"""The pattern of a runner's labels and of its name, which counts as a label."""
LABEL_RULE = "start with a-z or 0-9, then up to 99 of a-z, 0-9, '.', '_' and '-'"
MAX_LABELS = 20
SERVER_LABEL = "server"
"""The label of the runner that a node starts on its own host."""

COMMAND_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,127}")

MAX_POLL: Millis = 50 * SECOND
"""The maximum wait of a runner's long poll. Many proxies close idle connections after 60 s."""

OFFLINE_AFTER: Millis = 90 * SECOND

OLDEST_VERSION = "0.9.0"
"""Older runners get no work. Raise it only if the protocol must, since they never upgrade alone."""
OUTPUTS_VERSION = "0.11.0"
"""The first version that gives commands the files for their outputs."""
_VERSION = re.compile(r"([0-9]+)\.([0-9]+)\.")
HOW_TO_UPGRADE = (
    "download tocsin.pyz from the Tocsin server again, and run `sudo python3 tocsin.pyz runner "
    "setup`. If it comes from a package or an image, upgrade that"
)


def _read_release(version: str) -> tuple[int, ...]:
    found = _VERSION.match(version)
    return tuple(map(int, found.groups())) if found else ()


class RunnerStatus(StrEnum):
    """Whether a runner is connected."""

    NEW = "new"
    ONLINE = "online"
    OFFLINE = "offline"


class RunnerHost(Value, frozen=True, kw_only=True):
    """What a runner reports about itself."""

    hostname: str = ""
    version: str = ""
    commands: tuple[str, ...] = ()
    """The names of the commands in the runner's configuration file."""
    free_form: bool = False
    config_error: str = ""
    """Which of its files the runner has rejected and why, a line for each."""
    cron_drift: str = ""
    """Which adopted lines cron runs again, or would no longer run."""
    instance: str = ""
    """The same until the host boots again or the state directory changes."""
    process: str = ""
    """New for each start of the runner."""
    stopped_process: str = ""
    """The last ``process`` that has recorded its own end in the state directory."""
    clock_offset: Millis = 0
    """How far the host's clock is ahead of the server's."""

    @property
    def is_too_old(self) -> bool:
        """Whether its version is before ``OLDEST_VERSION``. An unreadable one is not."""
        return () < _read_release(self.version) < _read_release(OLDEST_VERSION)

    @property
    def reads_outputs(self) -> bool:
        """Whether its version is ``OUTPUTS_VERSION`` or later, or unreadable."""
        return not () < _read_release(self.version) < _read_release(OUTPUTS_VERSION)


class Rival(Value, frozen=True, kw_only=True):
    """An instance that was refused because another one holds its key."""

    instance: str
    hostname: str
    first_seen_at: Millis
    last_seen_at: Millis
    is_clone: bool = False


class Instances(Value, frozen=True, kw_only=True):
    """The processes that have polled with one key; see ``instances``."""

    key_hash: str = ""
    holder: str = ""
    rivals: tuple[Rival, ...] = ()
    expected: bool = False
    """Whether a host has enrolled, and has yet to poll."""


class Runner(Value, frozen=True, kw_only=True):
    """An agent that executes commands. Its labels, set by an admin, decide which ones it gets."""

    namespace: str
    name: str
    labels: tuple[str, ...] = ()
    allow_schedules: bool = False
    """Whether the runner may maintain a job for each schedule in its file."""
    revision: int = 1
    """Incremented by each change of the labels or of ``allow_schedules``."""
    key_hash: str
    created_at: Millis
    last_seen_at: Millis | None = None
    host: RunnerHost = RunnerHost()
    instances: Instances = Instances()
    drained_at: Millis | None = None
    label_taken: bool = False
    """Whether this is a node's own runner, and a host's runner has the name ``SERVER_LABEL``.

    It is not stored, but looked up whenever the runner is read.
    """

    @property
    def is_on_server(self) -> bool:
        """Whether it is registered as a node registers its own runner."""
        return (
            self.namespace == DEFAULT_NAMESPACE
            and SERVER_LABEL in self.labels
            and self.name.startswith(f"{SERVER_LABEL}-")
        )

    @property
    def drained(self) -> bool:
        """Whether the runner takes no work and raises no incident, as during maintenance."""
        return self.drained_at is not None

    def status(self, now: Millis) -> RunnerStatus:
        """Return whether the runner is new, online or offline at the given time."""
        if self.last_seen_at is None:
            return RunnerStatus.NEW
        online = now - self.last_seen_at < OFFLINE_AFTER
        return RunnerStatus.ONLINE if online else RunnerStatus.OFFLINE

    def matches(self, target: CommandTarget) -> bool:
        """Whether the runner takes a target's work: it is selected, and not drained."""
        return not self.drained and self.is_selected_by(target)

    def is_selected_by(self, target: CommandTarget) -> bool:
        """Whether the runner has all of a target's labels.

        A script for a host named ``server`` must not run beside Tocsin's database instead. A named
        command may, because it runs only what the operator has put into the server's own file.
        """
        if self.label_taken and target.shell is not None and SERVER_LABEL in target.runner:
            return False
        return all(label == self.name or label in self.labels for label in target.runner)

    def allows(self, target: CommandTarget) -> bool:
        """Whether the runner's configuration permits the command. The runner checks this again."""
        return target.command in self.host.commands if target.shell is None else self.host.free_form
