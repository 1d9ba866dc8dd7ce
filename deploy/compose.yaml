# Three Tocsin nodes on one PostgreSQL, behind HAProxy, with Prometheus and Grafana.
# Start it with `make compose-up`; see docs/operations/deployment.md. Its settings are in deploy/.env.

name: tocsin

x-logging: &logging
  driver: json-file
  options:
    max-size: 10m
    max-file: "3"

x-tocsin: &tocsin
  image: ${TOCSIN_IMAGE:-tocsin:local}
  # Only the first service of an upgrade builds or pulls it: parallel builds of one tag can fail.
  pull_policy: never
  env_file:
    - path: .env
      required: false
  environment:
    # Entries of .env that are not for the nodes.
    GRAFANA_PASSWORD: ""
    POSTGRES_PASSWORD: ""
    TOCSIN_IMAGE: ""
    TOCSIN_HOST: ${TOCSIN_HOST:-0.0.0.0}
    TOCSIN_DATABASE: ${TOCSIN_DATABASE:-postgresql://tocsin:${POSTGRES_PASSWORD}@postgres:5432/tocsin}
    # Only HAProxy and Prometheus reach the nodes, by Docker's networks.
    TOCSIN_TRUSTED_PROXIES: ${TOCSIN_TRUSTED_PROXIES:-10.0.0.0/8,172.16.0.0/12,192.168.0.0/16}
    TOCSIN_PUBLIC_METRICS: ${TOCSIN_PUBLIC_METRICS:-true}
    TOCSIN_BOOTSTRAP_KEY: ${TOCSIN_BOOTSTRAP_KEY:?run deploy/create-env.sh to create deploy/.env}
    # These may also come from the shell.
    TOCSIN_EGRESS_ALLOW:
    TOCSIN_RATE_LIMIT:
    # Without it there are no secrets, and calls are not signed.
    TOCSIN_SECRET_KEY:
    TOCSIN_REDIS: ${TOCSIN_REDIS:-redis://redis:6379/0}
  read_only: true
  tmpfs:
    - /tmp
  cap_drop:
    - ALL
  security_opt:
    - no-new-privileges:true
  logging: *logging

# Not waited for: without Redis each node counts by itself, and events go through PostgreSQL.
# The name of a node is its host name, so that it is the same after a restart.
x-node: &node
  <<: *tocsin
  command: ["serve"]
  depends_on:
    postgres:
      condition: service_healthy
    migrate:
      condition: service_completed_successfully
  # Ready, not only alive as in the image: `docker compose ps` and `up --wait` tell who fires.
  healthcheck:
    test: ["CMD", "python", "-Im", "tocsin.cli.host.health_probe", "/readyz"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 60s
  restart: unless-stopped
  # More than TOCSIN_SHUTDOWN_GRACE (30s) and the 5 s that the API's last requests get.
  stop_grace_period: 45s

services:
  postgres:
    image: postgres:17-bookworm
    environment:
      POSTGRES_USER: tocsin
      POSTGRES_DB: tocsin
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?run deploy/create-env.sh to create deploy/.env}
      POSTGRES_INITDB_ARGS: --data-checksums
    # synchronous_commit: what the API has acknowledged survives a power cut. autovacuum: timers
    # and executions are rewritten all the time, and must not wait for a fifth of them to be dead.
    command:
      - postgres
      - -c
      - synchronous_commit=on
      - -c
      - shared_buffers=256MB
      - -c
      - effective_cache_size=768MB
      - -c
      - max_connections=200
      - -c
      - max_wal_size=4GB
      - -c
      - checkpoint_timeout=15min
      - -c
      - wal_compression=on
      - -c
      - random_page_cost=1.1
      - -c
      - autovacuum_vacuum_scale_factor=0.02
      - -c
      - autovacuum_naptime=15s
      - -c
      - log_min_duration_statement=500ms
    shm_size: 256m
    volumes:
      - postgres:/var/lib/postgresql/data
    # Over TCP: the server that the image starts for its first setup listens on a socket only.
    healthcheck:
      test: ["CMD", "pg_isready", "--quiet", "--host=127.0.0.1", "--username=tocsin", "--dbname=tocsin"]
      interval: 2s
      timeout: 3s
      retries: 5
      start_period: 60s
    restart: unless-stopped
    stop_grace_period: 60s
    logging: *logging

  # Rate limits and events of all nodes; nothing in it is worth keeping.
  redis:
    image: redis:7.4-alpine
    command: ["redis-server", "--save", "", "--appendonly", "no", "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru"]
    read_only: true
    tmpfs:
      - /data
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    user: redis
    healthcheck:
      test: ["CMD", "redis-cli", "ping"]
      interval: 5s
      timeout: 3s
      retries: 3
      start_period: 10s
    restart: unless-stopped
    logging: *logging

  # The nodes would migrate by themselves. up.sh runs this first, so that a bad setting or a
  # migration that fails stops the update before a node is replaced.
  migrate:
    <<: *tocsin
    build:
      context: ..
    pull_policy: missing
    command: ["migrate"]
    depends_on:
      postgres:
        condition: service_healthy
    healthcheck:
      disable: true
    restart: "no"

  tocsin-1:
    <<: *node
    hostname: tocsin-1

  tocsin-2:
    <<: *node
    hostname: tocsin-2

  tocsin-3:
    <<: *node
    hostname: tocsin-3

  # It asks each node's /readyz every second, so it may start before them.
  load-balancer:
    image: haproxy:3.2-alpine
    ports:
      - ${LISTEN:-127.0.0.1:8080}:8080
    environment:
      TLS_PROXIES:
    volumes:
      - ./haproxy/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    healthcheck:
      test: ["CMD", "wget", "--quiet", "--output-document=/dev/null", "http://127.0.0.1:8404/healthz"]
      interval: 5s
      timeout: 3s
      retries: 3
      start_period: 10s
    restart: unless-stopped
    logging: *logging

  prometheus:
    image: prom/prometheus:v3.13.2
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
    ports:
      - ${LISTEN_PROMETHEUS:-127.0.0.1:9090}:9090
    volumes:
      - ./prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./prometheus/rules.yml:/etc/prometheus/rules.yml:ro
      - prometheus:/prometheus
    healthcheck:
      test: ["CMD", "wget", "--quiet", "--output-document=/dev/null", "http://127.0.0.1:9090/-/ready"]
      interval: 5s
      timeout: 3s
      retries: 5
      start_period: 30s
    restart: unless-stopped
    logging: *logging

  grafana:
    image: grafana/grafana:12.2.0
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?run deploy/create-env.sh to create deploy/.env}
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/tocsin/dashboards/tocsin.json
    ports:
      - ${LISTEN_GRAFANA:-127.0.0.1:3000}:3000
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ./grafana/dashboards:/etc/tocsin/dashboards:ro
      - grafana:/var/lib/grafana
    depends_on:
      prometheus:
        condition: service_healthy
    healthcheck:
      test: ["CMD", "wget", "--quiet", "--output-document=/dev/null", "http://127.0.0.1:3000/api/health"]
      interval: 5s
      timeout: 3s
      retries: 5
      start_period: 60s
    restart: unless-stopped
    logging: *logging

volumes:
  postgres:
  prometheus:
  grafana:
