"""One installation of each kind, and an SMTP server for its alerts."""

from contextlib import closing, contextmanager

from aiosmtpd.controller import Controller

from tests.support.mail import MailBox
from tests.support.process import WAIT_TIMEOUT, Tocsin, free_port, wait_until
from tests.support.replicas import STEADY, Replicas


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
