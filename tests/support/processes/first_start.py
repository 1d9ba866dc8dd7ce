"""A node that starts as it does for a newcomer, who has chosen no key and no log format."""

import re
import sqlite3
from contextlib import closing

from tests.support.processes.process import Tocsin
from tocsin.domain.instant import Millis

NO_KEY = {"TOCSIN_BOOTSTRAP_KEY": ""}


class Plain(Tocsin):
    """A node with the log format that people get who ask for none."""

    def command(self) -> list[str]:
        """The command line."""
        found = super().command()
        at = found.index("--log-format")
        return [*found[:at], *found[at + 2 :]]


def key_in_link(output: str) -> str:
    """The key of the one sign-in link in some output."""
    (key,) = re.findall(r"/sign-in#key=(\S+)", output)
    return str(key)


def age_keys(node: Tocsin, by: Millis) -> None:
    """Restart a node on its port, with keys that are so much nearer to their end."""
    node.terminate()
    with closing(sqlite3.connect(node.database)) as database, database:
        database.execute(
            "UPDATE api_keys SET expires_at = expires_at - :by, old_until = old_until - :by",
            {"by": by},
        )
    node.options += ("--port", str(node.port))
    node.start()
