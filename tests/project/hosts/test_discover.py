"""``tocsin discover`` with a host's real systemctl and crontab."""

import pytest
import yaml

from tests.project.hosts.installation import upload_downloads

pytestmark = pytest.mark.needs("git", "ui", "python314")

TIMER = "[Timer]\nOnCalendar=02:00\n[Install]\nWantedBy=timers.target\n"
SERVICE = "[Service]\nType=oneshot\nExecStart=/opt/backup.sh\n"


def test_discover_finds_timers_with_overrides_and_the_crontabs_a_user_may_read(downloads, host):
    upload_downloads(host, downloads)
    host.run(
        "python3.14 -m venv /opt/tocsin && /opt/tocsin/bin/pip install ./checkout", timeout=600
    )
    host.write("/etc/systemd/system/backup.timer", TIMER)
    host.write("/etc/systemd/system/backup.service", SERVICE)
    override = "[Timer]\nOnCalendar=\nOnCalendar=Sun 04:00\n"
    host.write("/etc/systemd/system/backup.timer.d/override.conf", override)
    host.run("systemctl enable --now backup.timer")
    for user in ("ann", "bob"):
        host.add_user(user)
        host.run("crontab -", user=user, stdin=f"@daily /opt/report-{user}\n")

    def discover(user, options=""):
        command = f"/opt/tocsin/bin/tocsin discover --host '' {options} > found.yaml"
        advice = host.run(command, user=user).stdout
        found = yaml.safe_load(host.run("cat found.yaml", user=user).stdout)
        return {monitor["name"]: monitor["schedule"] for monitor in found["monitors"]}, advice

    schedules, advice = discover("root")
    assert schedules.keys() >= {"backup", "report-ann", "report-bob"}
    assert schedules["backup"]["oncalendar"] == "Sun 04:00"
    assert "\n# systemctl edit backup.service\n" in advice
    assert "dpkg-db-backup" in discover("root", "--all")[0].keys() - schedules.keys()

    own, advice = discover("ann")
    assert schedules.keys() - own.keys() == {"report-bob"}
    assert "crontab -e" in advice
