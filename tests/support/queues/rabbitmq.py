"""A real RabbitMQ on loopback, with a plain and a TLS listener."""

import os
import signal
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import trustme

from tests.support.processes.process import die_together, free_port, wait_until
from tests.support.suite.needs import require

TOOLS = Path(__file__).parents[3] / ".tools/rabbitmq"
USER, PASSWORD, VHOST = "tocsin", "p@ss/w:rd%41+4711", "shop/eu"
MAX_CONNECTIONS = 16


@dataclass
class RabbitMq:
    port: int
    tls_port: int
    """Its certificate is for `localhost` only."""
    ca: Path


@contextmanager
def _running(command, env, log):
    with subprocess.Popen(
        [*die_together(), *command],
        env=env,
        cwd=env["HOME"],
        stdin=subprocess.DEVNULL,
        stdout=log,
        stderr=log,
        start_new_session=True,
    ) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


@contextmanager
def rabbitmq_server(home):
    require("rabbitmq")
    broker, ca = RabbitMq(free_port(), free_port(), home / "ca.pem"), trustme.CA()
    ca.cert_pem.write_to_path(broker.ca)
    ca.issue_cert("localhost").private_key_and_cert_chain_pem.write_to_path(home / "server.pem")
    (home / "rabbitmq.conf").write_text(
        f"listeners.tcp.1 = 127.0.0.1:{broker.port}\n"
        f"listeners.ssl.1 = 127.0.0.1:{broker.tls_port}\n"
        f"ssl_options.certfile = {home}/server.pem\n"
        f"ssl_options.keyfile = {home}/server.pem\n"
        f"default_user = {USER}\ndefault_pass = {PASSWORD}\ndefault_vhost = {VHOST}\n"
        f"default_limits.vhosts.few.pattern = .*\n"
        f"default_limits.vhosts.few.max_connections = {MAX_CONNECTIONS}\n"
    )
    env = {
        "PATH": f"{TOOLS}/bin:{os.environ['PATH']}",
        "HOME": str(home),
        "LANG": "C.UTF-8",
        "ERL_EPMD_ADDRESS": "127.0.0.1",
        "ERL_EPMD_PORT": str(free_port()),
        "ERL_FLAGS": "+S 1 -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
        "RABBITMQ_ALLOW_INPUT": "1",  # Makes the script exec the server.
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-noinput +sbwt none +sbwtdcpu none +sbwtdio none",
        "RABBITMQ_NODENAME": "rabbit@localhost",
        "RABBITMQ_DIST_PORT": str(free_port()),
        "RABBITMQ_CONFIG_FILE": f"{home}/rabbitmq.conf",
        "RABBITMQ_ENABLED_PLUGINS_FILE": f"{home}/plugins",
        "RABBITMQ_MNESIA_BASE": f"{home}/data",
        "RABBITMQ_LOG_BASE": str(home),
        "RABBITMQ_LOGS": "-",
    }
    output = home / "output"
    with (
        output.open("w") as log,
        _running([TOOLS / "bin/epmd"], env, log),
        _running([TOOLS / "lib/rabbitmq/sbin/rabbitmq-server"], env, log) as server,
    ):

        def started():
            assert server.poll() is None, output.read_text()
            return "Server startup complete" in output.read_text()

        wait_until(started, "RabbitMQ has started", timeout=240, poll=0.2)
        yield broker
