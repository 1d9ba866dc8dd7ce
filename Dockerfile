# The image of Tocsin: docker build -t tocsin .
# It needs BuildKit, which Docker has since version 23. docs/operations/deployment.md has the arguments.
# What builds stays behind, and the last stage holds Python, etcd, curl and /opt/tocsin.

ARG PYTHON_IMAGE=python:3.14-slim-bookworm
ARG NODE_IMAGE=node:26-bookworm-slim
ARG PACKAGE_INDEX=https://pypi.org/simple
ARG NPM_REGISTRY=https://registry.npmjs.org
ARG DEBIAN_MIRROR=http://deb.debian.org
# A certificate in PEM that the three above are trusted by, beside the usual ones.
ARG CA_CERTIFICATE=""

# The web UI has a stage of its own: a change of the Python code does not build it again. It is the
# same for every processor, and so built on that of the machine.
FROM --platform=${BUILDPLATFORM} ${NODE_IMAGE} AS pages
ARG CA_CERTIFICATE
RUN mkdir --parents /etc/ssl/certs && printf '%s\n' "${CA_CERTIFICATE}" >>/etc/ssl/certs/ca-certificates.crt
ARG NPM_REGISTRY
ENV NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt \
    npm_config_registry=${NPM_REGISTRY}
WORKDIR /src/ui
COPY ui .
RUN --mount=type=cache,target=/root/.npm --mount=type=secret,id=npmrc,target=/root/.npmrc \
    npm ci --no-audit --no-fund && npm run build

# etcd is for a replicated cluster. Unpacked, not installed: its user and its service are not wanted.
# curl is for scripts. It is only downloaded here, so that the image names no mirror.
FROM ${PYTHON_IMAGE} AS debs
ARG CA_CERTIFICATE
RUN printf '%s\n' "${CA_CERTIFICATE}" >>/etc/ssl/certs/ca-certificates.crt
ARG DEBIAN_MIRROR
WORKDIR /tmp
RUN --mount=type=secret,id=netrc,target=/etc/apt/auth.conf \
    find /etc/apt/sources.list* -type f -exec sed -i "s|http://deb.debian.org|${DEBIAN_MIRROR}|" {} + \
    && apt-get update && apt-get download etcd-server \
    && dpkg-deb --extract etcd-server_*.deb /etcd \
    && mkdir --parents /curl/partial \
    && apt-get install --yes --download-only --reinstall --no-install-recommends \
        --option Dir::Cache::Archives=/curl curl

FROM ${PYTHON_IMAGE} AS build
ARG CA_CERTIFICATE
RUN printf '%s\n' "${CA_CERTIFICATE}" >>/etc/ssl/certs/ca-certificates.crt
ARG PACKAGE_INDEX
ARG UV_VERSION=0.14.1
ENV PIP_CACHE_DIR=/var/cache/pip \
    PIP_CERT=/etc/ssl/certs/ca-certificates.crt \
    PIP_INDEX_URL=${PACKAGE_INDEX} \
    SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt \
    UV_CACHE_DIR=/var/cache/uv \
    UV_COMPILE_BYTECODE=1 \
    UV_DEFAULT_INDEX=${PACKAGE_INDEX} \
    UV_LINK_MODE=copy \
    UV_PYTHON_DOWNLOADS=never \
    VIRTUAL_ENV=/opt/tocsin
RUN --mount=type=cache,target=/var/cache/pip --mount=type=secret,id=netrc,target=/root/.netrc \
    python3 -m pip install --root-user-action=ignore "uv==${UV_VERSION}"
WORKDIR /src
# The dependencies are a layer of their own: they change less often than the code. Not `uv sync`,
# which fetches from the addresses in the lock file: its versions and hashes hold for every index.
# The lock file has a wheel for each, so no compiler is needed, and a missing wheel fails here.
COPY pyproject.toml uv.lock ./
RUN --mount=type=cache,target=/var/cache/uv --mount=type=secret,id=netrc,target=/root/.netrc \
    uv export --quiet --frozen --no-dev --no-emit-project --output-file /tmp/locked.txt \
        --extra aws --extra google --extra vault --extra otel --extra amqp --extra holidays \
        --extra kubernetes --extra apprise \
    && uv venv "${VIRTUAL_ENV}" \
    && uv pip install --require-hashes --only-binary :all: --requirement /tmp/locked.txt
# Compiles the Terraform grammar, which each `tocsin import` would otherwise spend seconds on.
RUN /opt/tocsin/bin/python -c "import hcl2; hcl2.loads('')"
# Not editable: the wheel is built and installed, so nothing refers to /src.
COPY README.md CHANGELOG.md LICENSE hatch_build.py ./
COPY docs ./docs
COPY src ./src
COPY --from=pages /src/src/tocsin/ui/static ./src/tocsin/ui/static
RUN --mount=type=cache,target=/var/cache/uv --mount=type=secret,id=netrc,target=/root/.netrc \
    uv pip install --no-deps .

FROM ${PYTHON_IMAGE}

ARG VERSION=0.11.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Tocsin" \
      org.opencontainers.image.description="A job scheduler and cron monitor that calls URLs, runs commands and alerts you to failures." \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"

# The numbers are fixed so that volumes and Kubernetes' runAsUser can name them.
RUN groupadd --gid 10001 tocsin \
    && useradd --uid 10001 --gid tocsin --no-create-home --home-dir /data --shell /usr/sbin/nologin tocsin \
    && install --directory --owner tocsin --group tocsin --mode 0750 /data /backups

RUN --mount=from=debs,source=/curl,target=/curl dpkg --install /curl/*.deb
COPY --from=debs /etcd/usr/bin/etcd /usr/bin/
COPY --from=debs /etcd/usr/share/doc/etcd-server/copyright /usr/share/doc/etcd-server/
COPY --from=build /opt/tocsin /opt/tocsin
ENV PATH=/opt/tocsin/bin:$PATH
# Python's image carries no bytecode of the standard library. This keeps that of the modules which
# a node imports, so that no start compiles them; and it fails where one cannot be imported.
RUN python -c "import tocsin.node.start, tocsin.node.replication.start, tocsin.cli.main, tocsin.cli.host.migrate, tocsin.cli.host.serve, runpy, encodings.idna"
RUN python -m tocsin --help >/dev/null
# Fails on a base whose SQLite has no session extension.
RUN python -c "from tocsin.store.replicated import session; session.load_library()"

# From here on nothing is written outside /data and /backups: the root file system can be read-only.
# The database is that of a node on its own, or its copy in a replicated cluster.
# The host is a variable, not an option of CMD, which any arguments of `docker run` would replace.
# Commands end with the container, so a stopping node must wait for them.
ENV PYTHONDONTWRITEBYTECODE=1 \
    PYTHONUNBUFFERED=1 \
    TOCSIN_DATABASE=sqlite:////data/tocsin.db \
    TOCSIN_HOST=0.0.0.0 \
    TOCSIN_RUNNER_STOP_COMMANDS=true
USER 10001:10001
WORKDIR /data
EXPOSE 8080
STOPSIGNAL SIGTERM

# Alive, not ready: an orchestrator that restarts what is unhealthy must not restart every node
# because the database is away.
HEALTHCHECK --interval=15s --timeout=5s --start-period=60s --retries=3 \
    CMD ["python", "-Im", "tocsin.cli.host.health_probe", "/healthz"]

ENTRYPOINT ["tocsin"]
CMD ["serve"]
