"""Images from Debian's packages, under the names of those that would come from a registry.

Python, Node.js, PostgreSQL, Redis and HAProxy are real. Prometheus and Grafana only
respond to their health checks; `tests/project/deploy` checks their files.
"""

import re
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.project.deploy.deploy_files import DEPLOY, read
from tests.project.manual.docker_engine import Engine
from tests.support.suite.needs import TOOLS, DebianTree, ServicesTree

# Like Python's image, it has `python` and `pip` in /usr/local/bin. It also trusts what the machine
# trusts, so that a plain `docker compose up` can build behind a proxy.
_PYTHON = """FROM debian-tree
COPY ca-certificates.crt /etc/ssl/certs/
ENV LANG=C.UTF-8
COPY --from=python-tree / /opt/python
RUN /opt/python/bin/python3 -m venv /usr/local
# uv bases no environment on another one.
ENV PATH=$PATH:/opt/python/bin
"""

_NODE = """FROM debian-tree
COPY ca-certificates.crt /etc/ssl/certs/
COPY --from=node-tree / /opt/node
ENV PATH=/opt/node/bin:$PATH
"""

_START_POSTGRES = """set -e
if [ ! -e "$PGDATA/PG_VERSION" ]; then
    echo "$POSTGRES_PASSWORD" >/tmp/password
    initdb --username="$POSTGRES_USER" --pwfile=/tmp/password --encoding=UTF8 $POSTGRES_INITDB_ARGS
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
    echo "CREATE DATABASE $POSTGRES_DB" | postgres --single postgres
fi
exec "$@"
"""

_SERVICES = {
    "postgres": """COPY start-postgres /
        ENV PATH=/usr/lib/postgresql/17/bin:$PATH PGDATA=/var/lib/postgresql/data
        RUN install --directory --owner postgres --mode 0700 $PGDATA
        USER postgres
        STOPSIGNAL SIGINT
        ENTRYPOINT ["sh", "/start-postgres"]""",
    "redis": "WORKDIR /data",
    "load-balancer": """USER haproxy
        STOPSIGNAL SIGUSR1
        CMD ["haproxy", "-W", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]""",
    "prometheus": """RUN mkdir -p /www/- && touch /www/-/ready
        STOPSIGNAL SIGKILL
        ENTRYPOINT ["sh", "-c", "exec busybox httpd -f -p 9090 -h /www", "sh"]""",
    "grafana": """RUN mkdir -p /www/api && touch /www/api/health
        STOPSIGNAL SIGKILL
        CMD ["busybox", "httpd", "-f", "-p", "3000", "-h", "/www"]""",
}


def add_python(engine: Engine, source: Path) -> None:
    """Provide the bases of a checkout's Dockerfile, with today's Python and Node.js."""
    dockerfile = (source / "Dockerfile").read_text()
    images = dict(re.findall(r"^ARG (\w+)_IMAGE=(.*)$", dockerfile, re.MULTILINE))
    _import_tree(engine, DebianTree.tree, "debian-tree")
    _import_tree(engine, TOOLS / "python314", "python-tree")
    _import_tree(engine, TOOLS / "node26", "node-tree")
    authorities = Path("/etc/ssl/certs/ca-certificates.crt").read_text()
    for name, image in images.items():
        text = {"PYTHON": _PYTHON, "NODE": _NODE}[name]
        _build(engine, image, {"Dockerfile": text, "ca-certificates.crt": authorities})


def add_services(engine: Engine) -> None:
    """Provide the other images of the Compose clusters."""
    _import_tree(engine, ServicesTree.tree, "services-tree")
    services = read(DEPLOY / "compose.yaml")["services"]
    base = "FROM services-tree\nRUN ln -s /usr/bin/busybox /usr/local/bin/wget\n"
    for name, instructions in _SERVICES.items():
        files = {"Dockerfile": base + instructions, "start-postgres": _START_POSTGRES}
        _build(engine, services[name]["image"], files)


def _import_tree(engine: Engine, tree: Path, image: str) -> None:
    if not engine.docker("images", "--quiet", image):
        script = 'tar -c -C "$0" --exclude=./var/cache/apt/* . | docker import - "$1"'
        command = ["bash", "-o", "pipefail", "-c", script, str(tree), image]
        subprocess.run(command, env=engine.env, check=True)


def _build(engine: Engine, image: str, files: dict[str, str]) -> None:
    with TemporaryDirectory() as context:
        for name, text in files.items():
            Path(context, name).write_text(text)
        engine.docker("build", "--tag", image, context)
