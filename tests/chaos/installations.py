"""One installation of each kind, and an SMTP server for its alerts."""

import sys
from contextlib import closing, contextmanager

from aiosmtpd.controller import Controller

from tests.support.channels.mail import MailBox
from tests.support.engine import printer_target
from tests.support.processes.process import (
    WAIT_TIMEOUT,
    Tocsin,
    free_port,
    tocsin_command,
    wait_until,
)
from tests.support.processes.replicas import STEADY, Replicas

_WITH_PRINTER = f"""
import runpy
from tocsin.engine.maintenance import format_upgrade

format_upgrade.RESTART_GRACE = 0
runpy.run_path({printer_target.__file__!r}, run_name="__main__")
"""


class PrinterNode(Tocsin):
    """A node with the target kind ``printer``, which is new in this format.

    It finishes an upgrade without waiting for an old node's restart.
    """

    program = _WITH_PRINTER

    def command(self):
        return [sys.executable, "-c", self.program, *super().command()[len(tocsin_command()) :]]


class NextFormatNode(PrinterNode):
    """A node of a future version, whose format adds the target kind ``printer``."""

    program = "from tocsin.domain import formats; formats.FORMAT += 1" + _WITH_PRINTER


class Inbox(MailBox):
    def channel(self, to, **fields):
        """The definition of a channel that delivers here."""
        settings = {"host": "127.0.0.1", "port": self.port, "security": "none"}
        addresses = {"from": "tocsin@example.com", "to": f"{to}@example.com"}
        return {"kind": "email", "settings": settings | addresses, **fields}

    def about(self, words):
        return [mail for mail in self.mails if words in mail["Subject"]]

    def wait_for(self, words, count=1):
        wait_until(lambda: len(self.about(words)) >= count, f"mail about {words}", timeout=180)
        return self.about(words)


def text_of(mail):
    return mail.get_body(("plain",)).get_content()


@contextmanager
def smtp_server():
    inbox = Inbox(port=free_port())
    controller = Controller(
        inbox, "127.0.0.1", inbox.port, ready_timeout=WAIT_TIMEOUT, server_hostname="mail.example"
    )
    controller.start()
    try:
        yield inbox
    finally:
        controller.stop()


@contextmanager
def single_node(home, env, database=None):
    """A node on SQLite, or on the ``database`` with this URL."""
    options = ("--database", database) if database else ()
    env = {"TOCSIN_NODE_NAME": "n1", "TOCSIN_SECRET_KEY": "ab" * 32, **env}
    with closing(Tocsin(home, env=env, options=options)) as node:
        yield node.start()
        assert "Traceback" not in node.whole_log()


@contextmanager
def replicated_cluster(home, env):
    with Replicas(home, env=STEADY | env) as cluster:
        cluster.start().wait_healthy()
        yield cluster
