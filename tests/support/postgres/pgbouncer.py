"""A real PgBouncer."""

import psycopg

from tests.support.processes.daemon import Daemon


class PgBouncer(Daemon):
    def __init__(self, server_port: int, mode: str, *, user: str = "postgres") -> None:
        super().__init__()
        self._mode = mode
        self._user = user
        self.command = ["pgbouncer", self._configure(server_port)]

    def switch_to(self, server_port: int) -> None:
        """Point it at another server, and leave its clients connected."""
        self._configure(server_port)
        console = f"postgresql://postgres@127.0.0.1:{self.port}/pgbouncer"
        with psycopg.connect(console, autocommit=True) as conn:
            conn.execute("RELOAD")

    def _configure(self, server_port: int) -> str:
        users = self.write("users", f'"{self._user}" ""\n')
        config = f"""
            [databases]
            * = host=127.0.0.1 port={server_port}
            postgres = host=127.0.0.1 port={server_port}
            [pgbouncer]
            listen_addr = 127.0.0.1
            listen_port = {self.port}
            unix_socket_dir =
            auth_type = trust
            auth_file = {users}
            admin_users = postgres
            pool_mode = {self._mode}
            server_round_robin = 1
        """
        return self.write("pgbouncer.ini", config)
