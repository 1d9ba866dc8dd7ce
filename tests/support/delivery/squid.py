"""A real Squid on loopback, with the rules that the manual recommends."""

import subprocess

from tests.project.manual.pages import blocks, section
from tests.support.processes.daemon import Daemon


class Squid(Daemon):
    """Opens tunnels to one port of this machine, for one user."""

    def __init__(self, user: str, password: str, target_port: int) -> None:
        super().__init__()
        hashed = subprocess.check_output(
            ["openssl", "passwd", "-apr1", "-stdin"], input=password, text=True
        )
        self.write("users", f"{user}:{hashed}")
        rules = dict(blocks(section("docs/calls/egress.md", "Calls through a proxy")))[""]
        config = f"""
            http_port 127.0.0.1:{self.port}
            visible_hostname localhost
            dns_nameservers 127.0.0.1
            pinger_enable off
            pid_filename none
            max_filedescriptors 1024
            shutdown_lifetime 0 seconds
            cache_log /dev/null
            logformat request %un %rm %ru
            access_log stdio:{self.folder}/requests request
            auth_param basic program /usr/lib/squid/basic_ncsa_auth {self.folder}/users
            acl users proxy_auth REQUIRED
            acl tocsin_hosts src 127.0.0.1
            http_access deny !users
            {rules.replace("80 443 8080", str(target_port))}
            http_access deny all
        """
        file = self.write("squid.conf", config)
        self.command = ["squid", "-N", "-d1", "-n", f"test{self.port}", "-f", file]

    def requests(self) -> list[str]:
        """User, method and target of each tunnel that has ended."""
        lines = (self.folder / "requests").read_text().splitlines()
        return [line for line in lines if "transaction-end-before-headers" not in line]
