"""How the watcher names crontab lines, and what of them it sends."""

import pytest

from tocsin.standalone.cron.lines import read_lines
from tocsin.standalone.watch.line_keys import assign_keys

WHENEVER = "/bin/bash -l -c 'cd /srv/releases/7 && RAILS_ENV=production bundle exec {}'"


def keys(known, *lines):
    return assign_keys(list(read_lines("\n".join(lines), "root")), known)


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("PGPASSWORD=hunter2 pg_dump hunter2", "pg_dump"),
        ("curl https://example.com/hunter2", "curl"),
        (r"[ $(date +\%d) -le 7 ] && /usr/share/mdadm/checkarray --all", "checkarray"),
        ("nice -n 5 python3 -u /opt/report.py hunter2 -m hunter2", "report"),
        ("php -r hunter2", "php"),
        ("sh -e /opt/sync.sh hunter2", "sync"),
        ("bash /opt/sync -c hunter2", "sync"),
        ("bash -e /opt/sync -c hunter2", "bash"),
        ("bash -eo pipefail -c work hunter2", "work"),
        ("echo hunter2 | gpg", "gpg"),
        ("ash /opt/sync.sh hunter2", "sync"),
        ("ksh93 -c 'work hunter2'", "work"),
        ("bash -ce 'work hunter2' hunter2", "work"),
        ("flock -n /run/lock -c 'cd /srv && rake pay hunter2'", "rake.pay"),
        ("flock -n /run/lock work -c hunter2", "work"),
        ("flock -n /run/lock sudo work su -c hunter2", "work"),
        ("work sh -c hunter2", "work"),
        ("su - hunter2 -c 'cd /srv && work hunter2'", "work"),
        ("su -c 'work hunter2' hunter2", "work"),
        ("su hunter2 -s /bin/bash -c 'set -o pipefail; dump | gzip'", "dump"),
        ("runuser -l hunter2 -c 'work hunter2'", "work"),
        ("runuser -u ann -- work -c hunter2", "work"),
        ("runuser --user=ann -- work -c hunter2", "work"),
        ("'hunter2", "command"),
        ("sudo -iu hunter2 timeout --signal hunter2 60 work", "work"),
        ("bash -c 'sleep 5' && python3 -m shop.export hunter2", "shop-export"),
        (WHENEVER.format("rake mail:digest[hunter2] --silent"), "rake.mail-digest"),
        (
            WHENEVER.format("""bin/rails runner -e production "Cart.expire(hunter2)" """),
            "rails.cart-expire",
        ),
        ("rails runner 'login hunter2'", "rails.runner"),
        ("cd $SITE && $PYTHON manage.py clearsessions hunter2", "manage.clearsessions"),
        ("$MANAGE reindex hunter2", "manage.reindex"),
        ("$UNSET hunter2", "command"),
        ("$LOOP hunter2", "command"),
        ("poetry run python manage.py --settings=hunter2 prune", "manage.prune"),
        ("./manage.py --token hunter2 prune", "manage"),
        ("php -d memory_limit=1G /srv/artisan schedule:run >/dev/null", "artisan.schedule-run"),
        ("php bin/console app:remind", "console.app-remind"),
        ("/opt/console hunter2", "console"),
        ("npm run --silent backup -- hunter2", "npm.backup"),
        ("uv run --with hunter2 work", "uv"),
        ("docker run --rm shop/node hunter2", "docker.run"),
        ("sudo docker run --env A=1 --name hunter2 image hunter2", "docker.run"),
        ("docker run --rm -v /a:/b shop python manage.py prune hunter2", "manage.prune"),
        ("docker compose exec -T -u www db pg_dump hunter2", "pg_dump"),
        ("podman exec --latest work hunter2 hunter2", "podman.exec"),
    ],
)
def test_a_name_has_a_program_and_a_launchers_subcommand_but_no_other_argument(command, name):
    variables = ["MANAGE=/srv/venv/bin/python /srv/manage.py", "LOOP=$LOOP"]
    assert keys({}, *variables, f"@daily {command}") == [f"root.{name}"]


def test_a_comment_directly_above_a_line_names_it():
    assert keys(
        {},
        *("#Ansible: Rotate the logs", "@daily a", "@daily b"),
        *("# tocsin: payroll", "#Ansible: c", "@daily c"),
        *("#Ansible: disabled", "#@daily d", "@daily e"),
        *("#Ansible: None", "@daily f", "#Ansible: 备份", "@daily g"),
    ) == ["root.rotate-the-logs", "root.b", "root.payroll", "root.e", "root.f", "root.g"]


def test_a_line_keeps_its_key_through_edits():
    known = {}
    first, second = keys(known, "@daily v1/sync a", "@hourly v1/sync b")
    assert keys(known, "@hourly v2/sync b", "@daily v2/sync a") == [second, first]
    assert keys(known, "# tocsin: named", "@daily v2/sync b") == [second]
    lines = "@weekly sync c", "@daily v2/sync a", "@daily v2/sync b"
    assert keys(known, *lines)[1:] == [first, second]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("@daily bundle exec rake pay", "@daily bundle exec rake warm"),
        ("@daily flock lock -c 'cd /srv && pay'", "@daily flock lock -c 'cd /srv && warm'"),
        ("@daily mksh /opt/pay", "@daily mksh /opt/warm"),
        ("@daily docker run shop/pay:1", "@daily docker run shop/warm:1"),
        ("#Ansible: job\n@daily pay", "#Ansible: job\n@daily warm"),
        ("#Ansible: pay\n@daily job pay", "#Ansible: warm\n@daily job warm"),
    ],
)
def test_another_job_does_not_inherit_a_key(before, after):
    known = {}
    assert keys(known, before) != keys(known, after)


@pytest.mark.parametrize(
    ("line", "cured"),
    [
        ("su ann -c 'dump | gzip'", "su ann -s /bin/bash -c 'set -o pipefail; dump | gzip'"),
        ("flock x -c 'cd / && a | b'", "flock x bash -c 'set -o pipefail; cd / && a | b'"),
    ],
)
def test_a_line_keeps_its_key_through_the_cure_for_its_pipe(line, cured):
    known = {}
    assert keys(known, f"@daily {line}") == keys(known, f"@daily {cured}")


def test_the_keys_of_a_released_watcher_stay_with_their_jobs():
    known = {
        "root.bundle": ["root.bundle", "cd /v1 && bundle exec rake pay", "@daily"],
        "root.bundle-2": ["root.bundle", "cd /v1 && bundle exec rake warm", "@hourly"],
        "root.command": ["root.command", "$JOB", "@daily"],
    }
    assert keys(
        known,
        *("@daily cd /v2 && bundle exec rake index", "@daily cd /v2 && bundle exec rake warm"),
        *("JOB=/opt/job", "#Ansible: named", "@daily $JOB"),
    ) == ["root.rake.index", "root.bundle-2", "root.command"]
