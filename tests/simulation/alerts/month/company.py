"""The company's 40 jobs and 30 monitors, from Monday 8 March to Tuesday 6 April 2027.

Summer time begins on 28 March. A name is no ordinary word, so that the oracle finds it in a text.
"""

from dataclasses import dataclass

JOBS = {
    "latest": {
        "queue-drain": "* 4,16 16,21 3 *",
        "send-emails": "* 4,16 16,21 3 *",
        "poll-carriers": "*/5 10 * * 5",
        "refresh-prices": "40 9-17 * * 2,4",
        "warm-cache": "0 10 * * *",
        "flaky-partner": "15 6 * * *",
        "old-newsletter": "0 7 * * *",
        "reindex-search": "0 1 * * *",
        "expire-carts": "0 1 * * *",
        "purge-sessions": "0 1 * * *",
        "rotate-tokens": "30 2 * * *",
        "build-sitemap": "30 2 * * *",
        "check-stock": "0 7 * * 1-5",
        "standup-digest": "0 9 * * 1-5",
        "chase-invoices": "0 9 * * 1-5",
        "weekly-kpis": "0 11 * * 3",
        "prune-uploads": "0 1 * * 0",
        "vacuum-tables": "0 1 * * 6",
        "sync-crm": "0 7 * * 1",
        "renew-domains": "0 7 * * 2",
        "score-leads": "0 9 * * 4",
        "audit-access": "0 9 * * 5",
        "archive-tickets": "0 1 1 * *",
        "review-quotas": "0 9 15 * *",
        "tidy-drafts": "0 7 1,15 * *",
        "yearly-notice": "0 9 2 1 *",
    },
    "every": {
        "ledger-export": "0 2 * * *",
        "sales-rollup": "0 14 * * *",
        "usage-rollup": "0 1 * * *",
        "tax-feed": "0 7 * * 1-5",
        "partner-statement": "0 7 * * 1",
        "vat-return": "0 7 10 * *",
        "close-month": "0 7 1 * *",
    },
    "never-twice": {
        "card-billing": "0 2 * * *",
        "seller-payouts": "0 7 * * 5",
        "staff-payroll": "0 7 25 * *",
    },
}
"""Cron expressions by name, for each answer to "Which runs matter?"."""

REMINDERS = {
    "remind-anna": "2027-03-11T15:00:00+01:00",
    "remind-boris": "2027-03-19T13:30:00+01:00",
    "remind-carla": "2027-03-27T09:00:00+01:00",
    "remind-dinesh": "2027-04-05T08:00:00+02:00",
}


def list_job_commands():
    """Return the arguments of ``tocsin`` that create each job, by its name."""
    options = {name: f"--at {at} --preset latest" for name, at in REMINDERS.items()}
    for preset, jobs in JOBS.items():
        body = "" if preset == "latest" else """--body '{"day": "{{ fire_date }}"}'"""
        for name, cron in jobs.items():
            options[name] = f"--cron '{cron}' --timezone Europe/Berlin {body} --preset {preset}"
    return {
        name: f"jobs create {name} --url https://app.example.com/{name} {rest}"
        for name, rest in options.items()
    }


@dataclass(frozen=True)
class Line:
    """A line of a crontab."""

    name: str
    cron: str
    client: str
    """``exec``; ``curl``, as in the manual; or ``old curl``, without a start and retries."""
    host: str
    seconds: float = 2
    """How long a run usually takes."""


FREQUENT = "4-5,12-16 14,21,28,30,4 * *"
"""The hours and days of the reboots and of the switch of hosts."""

CRONTAB = [
    Line("web-alive", f"*/10 {FREQUENT}", "curl", "web1"),
    Line("mail-queue", f"*/15 {FREQUENT}", "old curl", "web1"),
    Line("make-thumbnails", f"*/30 {FREQUENT}", "exec", "web1"),
    Line("order-import", "15 8-17 * * *", "exec", "worker1"),
    Line("fx-rates", "0 9-14 * * 1-5", "curl", "worker1"),
    Line("devbox-pull", "20 9-13 * * *", "exec", "devbox"),
    Line("office-sync", "0 */2 * * *", "curl", "office"),
    Line("db-backup", "0 2 * * *", "exec", "db1", 100),
    Line("warehouse-load", "0 1 * * *", "curl", "db1", 700),
    Line("rotate-logs", "0 4 * * *", "old curl", "worker1", 40),
    Line("copy-offsite", "15 4 * * *", "curl", "db1", 40),
    Line("analyze-tables", "45 4 * * *", "exec", "db1", 40),
    Line("verify-restore", "30 4 * * 0", "curl", "db1", 40),
    Line("clean-tmp", "30 2 * * *", "exec", "worker1"),
    Line("geoip-update", "0 1 * * *", "exec", "tools1"),
    Line("bank-fetch", "0 7 * * 1-5", "exec", "worker1"),
    Line("timesheet-mail", "0 9 * * 1-5", "old curl", "worker1"),
    Line("renew-certs", "0 1 * * 1", "curl", "worker1"),
    Line("scrub-disks", "0 1 * * 6", "exec", "db1", 200),
    Line("scan-images", "0 7 * * 3", "curl", "tools1", 300),
    Line("mirror-repos", "0 7 * * 2,5", "exec", "tools1"),
    Line("trim-archive", "0 1 1 * *", "curl", "db1", 60),
    Line("licence-count", "0 9 15 * *", "exec", "tools1"),
]

LAPTOP = "laptop-backup"
"""It runs under ``tocsin exec --every 1d``, whenever the laptop is opened on a working day."""

SCHEDULED = {
    "sync-stock": {"trigger": "interval", "hours": 1},
    "close-books": {"trigger": "cron", "hour": 1},
    "old-report": {"trigger": "cron", "hour": 7},
    "abandoned-carts": {"trigger": "cron", "hour": 7, "day_of_week": "mon-fri"},
    "weekly-digest": {"trigger": "cron", "hour": 7, "day_of_week": "mon"},
    "monthly-invoices": {"trigger": "cron", "hour": 1, "day": 1},
}
"""The jobs of the application's own APScheduler, which is watched as the source ``shop``."""
