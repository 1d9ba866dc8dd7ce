"""A runner's command that starts a systemd service, so that all of the unit's settings apply."""

import shlex
from collections.abc import Mapping

from tocsin.importers.commands.unit_commands import expand_specifiers
from tocsin.importers.discovery.conditions import SKIP_IF_FALSE
from tocsin.importers.discovery.units import Unit

# `systemctl start --wait` would be shorter, but it needs D-Bus, ends at the first of several
# tries, and takes a stop for a success. `journalctl --follow` could lose the last lines.
_START = """\
ctl() { systemctl $scope "$@"; }
load() {
  for try in $(seq 30); do
    state=$(ctl show "$1" -p ActiveState,Job,Result,ExecMainCode,ExecMainStatus \\
      -p InactiveEnterTimestampMonotonic) && { eval "$state"; return; }
    sleep 1
  done
  exit 1
}
busy() { load "$1"; case $ActiveState$Job in inactive|failed|"$2") return 1;; esac; }
log() {
  lines=$(journalctl $scope -q -o cat -u "$unit" --show-cursor \\
    ${cursor:+"--after-cursor=$cursor"} "$@") && [ -n "$lines" ] || return
  cursor=$(printf '%s\\n' "$lines" | sed -n '$s/^-- cursor: //p')
  printf '%s\\n' "$lines" | sed '$d'
}
follow() {
  while kill -0 $! 2>/dev/null || busy "$unit"; do sleep 1; log 2>/dev/null; done
  journalctl --sync 2>/dev/null || sleep 1
  log
}
cursor= watch=tocsin-watch-$$.service
log -n 1 >/dev/null
# systemd stops this unit when somebody stops the service, and until then keeps the result.
unwatch() { ctl stop $watch; ctl reset-failed $watch; } 2>/dev/null
trap unwatch EXIT
trap 'ctl stop --no-block "$unit"; follow; exit 143' TERM
unwatch
systemd-run $scope -qr --unit $watch -p "PartOf=$unit" -p StartLimitIntervalSec=0 true || exit
load "$unit"
before=$InactiveEnterTimestampMonotonic
ctl start "$unit" &
follow
while busy $watch active; do sleep 1; done
[ $ActiveState != inactive ] || { echo "$unit was stopped"; exit 143; }
load "$unit"
[ $InactiveEnterTimestampMonotonic != $before ] || { wait $!; exit; } # It did not start.
case $Result:$ExecMainCode:$ExecMainStatus in
  success:[01]:* | exec-condition:*) exit 0;;
  success:*) ctl show "$unit" -p SuccessExitStatus | grep -qw $(kill -l $ExecMainStatus) && exit;;
  *:0) exit 1;;
  *:1:*) exit $ExecMainStatus;;
esac
echo "$unit was killed by signal $ExecMainStatus"
exit $((128 + ExecMainStatus))"""

_USER_MANAGER = """\
export XDG_RUNTIME_DIR="/run/user/$(id -u)"
systemctl --user show -p Version >/dev/null ||
  { echo "the user's systemd is not running; run: loginctl enable-linger $(id -un)"; exit 1; }
"""


def build_start_script(unit: str, *, is_user_unit: bool) -> str:
    """Return shell text that starts a service, prints its journal and exits with its result."""
    scope = "--user" if is_user_unit else ""
    return f"unit={shlex.quote(unit)} scope={scope}\n{_USER_MANAGER if scope else ''}{_START}"


def build_condition_checks(timer: Unit, specifiers: Mapping[str, str]) -> list[str]:
    """Return shell lines that end a script unless a timer's own conditions and assertions hold."""
    lines = []
    for prefix, otherwise in (("Condition", SKIP_IF_FALSE), ("Assert", "|| exit")):
        checks = [
            f"{name}={expand_specifiers(value, specifiers)}"
            for name, values in timer.items()
            for value in values
            if name.startswith(prefix)
        ]
        if checks:
            lines.append(f"systemd-analyze condition {shlex.join(checks)} {otherwise}")
    # Before version 243, the unknown verb exits with the status of a false condition.
    probe = "systemd-analyze condition ConditionPathExists=/ >/dev/null 2>&1"
    return lines and [f"{probe} || {{ echo needs systemd 243 or newer; exit 1; }}", *lines]
