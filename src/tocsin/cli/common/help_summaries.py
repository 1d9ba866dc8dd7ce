"""What ``--help`` shows of each command whose full help is longer than 40 lines."""

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class Summary:
    """The part of a command's help that a new user needs. Arguments are always shown."""

    shown: str = ""
    """Options or subcommands, separated by spaces."""
    examples: tuple[str, ...] = ()
    """Shown after the examples in the command's docstring."""
    rest: str = "lists all options"
    """Completes the last line, which names ``--help-all``."""


def _set_from_file(kind: str, name: str, content: str) -> Summary:
    return Summary(
        shown="--json",
        examples=(f"echo '{content}' |\n  tocsin {kind}s set {name} -",),
        rest="describes every field of the file",
    )


_JOB_OPTIONS = (
    "--cron --every --at --timezone --after --url --method --header --body --timeout --command "
    "--script --runner --preset"
)
_MONITOR_OPTIONS = "--cron --every --timezone --grace --longest-run --failures --channel --tag"

SUMMARIES: Mapping[str, Summary] = {
    "": Summary(
        shown="serve login status jobs runs undone monitors exec incidents channels runners "
        "apply import people doctor",
        examples=(
            "tocsin serve --demo",
            "tocsin jobs create ping --every 5m --url https://example.com",
            'tocsin exec --monitor backup --cron "0 2 * * *" -- /opt/backup.sh',
            "tocsin jobs create --help",
        ),
        rest="describes all commands, options and exit codes",
    ),
    "serve": Summary(
        shown="--host --port --database --egress-allow --run-commands --demo",
        examples=(
            "tocsin serve --demo",
            "tocsin serve --egress-allow localhost:3000",
            "tocsin serve --host 0.0.0.0 --database postgresql://tocsin@db/tocsin",
        ),
        rest="lists every setting with its range",
    ),
    "exec": Summary(
        shown="--monitor --cron --every --timezone --grace --success-codes --no-output",
        examples=("tocsin exec --monitor sync --every 15m --grace 5m -- rsync -a /srv /mnt",),
    ),
    "import": Summary(
        shown="--base --timezone --prefix --runner --runner-file",
        examples=("tocsin import vercel.json --base https://shop.example.com > jobs.yaml",),
    ),
    "rehearse": Summary(
        shown="--for --against --fail-on --outage",
        examples=(
            "tocsin rehearse jobs.yaml",
            "tocsin rehearse jobs.yaml --for 30d --fail-on removed,overlap",
        ),
    ),
    "jobs": Summary(
        shown="list show preview create update delete pause resume trigger stop repair mark",
        examples=(
            "tocsin jobs create ping --every 5m --url https://example.com",
            "tocsin jobs trigger ping --wait",
        ),
        rest="describes all commands",
    ),
    "jobs create": Summary(
        shown=_JOB_OPTIONS,
        examples=(
            'tocsin jobs create dump --cron "0 2 * * *" --command dump --runner db1',
            "tocsin jobs create report --after dump --url https://example.com/report",
        ),
    ),
    "jobs update": Summary(shown=f"{_JOB_OPTIONS} --tag --name"),
    "jobs preview": Summary(
        shown="--count --cron --every --at --timezone --calendar --business-day",
        examples=("tocsin jobs preview ping",),
    ),
    "watch kubernetes": Summary(
        shown="--name --kubeconfig --context --kube-namespace --timezone --exclude --log-lines",
        examples=("tocsin watch kubernetes --name production",),
        rest="describes all options",
    ),
    "monitors": Summary(
        shown="list show create update delete pause resume reports output",
        examples=("tocsin monitors create sync --every 15m --grace 5m",),
        rest="describes all commands",
    ),
    "monitors create": Summary(
        shown=_MONITOR_OPTIONS,
        examples=("tocsin monitors create sync --every 15m --grace 5m",),
    ),
    "monitors update": Summary(shown=f"{_MONITOR_OPTIONS} --name"),
    "calendars set": Summary(shown="--country --region --market --weekend --closed --import"),
    "channels create": Summary(
        shown="--kind --url --set --default",
        examples=(
            "tocsin channels create ops --url https://example.com/alerts",
            "tocsin channels create chat --kind slack_webhook "
            "--url https://hooks.slack.com/services/T0/B0/XXXX",
            "tocsin channels create mail --kind email --set host=smtp.example.com "
            "--set from=tocsin@example.com --set to=ops@example.com",
            "tocsin channels test ops",
        ),
        rest="lists every kind and its settings",
    ),
    "channels set": _set_from_file(
        "channel", "ops", '{kind: webhook, settings: {url: "https://example.com/alerts"}}'
    ),
    "rules set": _set_from_file("rule", "billing", "{when: {tags: [billing]}, channels: [ops]}"),
    "silences set": _set_from_file(
        "silence", "nights", '{recurring: {cron: "0 22 * * *"}, duration: 8h}'
    ),
    "boards set": _set_from_file("board", "nightly", '{channel: slack, window: "00:00-06:00"}'),
    "credentials set": _set_from_file(
        "credential",
        "shop",
        '{type: oauth2, origins: ["https://api.example.com"], client_id: tocsin,\n'
        '  token_url: "https://login.example.com/token",\n'
        '  client_secret: "{{ secret.CLIENT_SECRET }}"}',
    ),
}
"""By the words after ``tocsin``."""
