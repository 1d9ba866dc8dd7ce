"""How late a line that ``runner adopt`` has taken from cron may start."""

import tomllib

import pytest

from tocsin.importers.commands.adoption import convert_crontab
from tocsin.importers.commands.runner_file import command_keys, read_tables
from tocsin.importers.options import ImportOptions


@pytest.mark.parametrize(
    ("line", "grace"),
    [
        pytest.param("0 3 * * * backup", "5m", id="a restart does not lose the night"),
        pytest.param("@hourly sync", "5m", id="nor the hour"),
        pytest.param("*/30 * * * * poll", "30s", id="frequent runs would pile up"),
        pytest.param("0,1 3 * * * twice", "30s", id="the shortest gap counts"),
        pytest.param("0 4 * * 0 /sbin/reboot", "30s", id="a host that is back is not rebooted"),
    ],
)
def test_a_rare_line_gets_five_minutes(line, grace):
    options = ImportOptions(now=0, user="root", zone="UTC", hostname="db-1", pam="cron")
    (converted,) = convert_crontab(f"{line}\n", options, cronie=False)
    (table,) = tomllib.loads(converted.table)["commands"].values()
    assert table["misfire"] == {"policy": "skip", "grace": grace}
    assert (table["start_timeout"], table["keep_background"]) == (grace, True)


def test_a_service_that_0_4_0_imported_as_a_script_is_recognized_and_not_imported_twice():
    def keys(settings):
        return command_keys("sync", read_tables(f"[commands.sync]\n{settings}\n")["sync"])

    old = 'script = "unit=sync.service scope=\\nsystemctl start --wait $unit"'
    assert keys(old) == keys('unit = "sync.service"')
