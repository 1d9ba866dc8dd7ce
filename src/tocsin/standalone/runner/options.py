"""The options of ``tocsin runner``, shared by the full CLI and the standalone archive."""

HELP = """Run the commands of jobs on this host.

'tocsin runner setup' registers the host and installs the service.
'tocsin runner adopt' moves the host's crontabs to it."""

DEFAULT_MAX_RUNS = 64
MAX_RUNS = 256

OPTIONS = (
    (
        "--config",
        "FILE",
        "The file with the named commands. Default: /etc/tocsin/runner.toml for root, otherwise "
        "~/.config/tocsin/runner.toml. The *.toml files in runner.d beside it are read too.",
    ),
    (
        "--server",
        "URL",
        "URL of a node; repeat it for several. Default: $TOCSIN_SERVER, separated by commas, "
        "or servers in the file.",
    ),
    (
        "--key-file",
        "FILE",
        "A file with the runner's key, instead of $TOCSIN_KEY or runner.key beside the file.",
    ),
    (
        "--state-dir",
        "DIR",
        "Where runs are recorded. Default: /var/lib/tocsin-runner for root, otherwise "
        "~/.local/state/tocsin/runner.",
    ),
    ("--max-runs", "N", f"Most commands at a time, up to {MAX_RUNS}. Default: {DEFAULT_MAX_RUNS}."),
    (
        "--allow-any-command",
        "",
        "Also run shell text from jobs. Whoever may define command jobs then has this user's "
        "rights on this host.",
    ),
    ("--allow-http", "", "Connect to another machine without TLS."),
    ("--check", "", "Check the files and their schedules, list the commands and exit."),
)
"""The name, the placeholder of the value (empty for a switch) and the help of each option."""
