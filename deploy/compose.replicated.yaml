# Three Tocsin nodes without a database server, behind HAProxy: each has its own copy and its own etcd.
# docs/clusters/replicated-deployment.md says how to start it. Keys and settings come from deploy/.env.

name: tocsin-replicated

x-logging: &logging
  driver: json-file
  options:
    max-size: 10m
    max-file: "3"

x-tocsin: &tocsin
  image: ${TOCSIN_IMAGE:-tocsin:local}
  # Only the first service of an upgrade builds or pulls it: parallel builds of one tag can fail.
  pull_policy: never
  read_only: true
  tmpfs:
    - /tmp
  cap_drop:
    - ALL
  security_opt:
    - no-new-privileges:true
  logging: *logging

# The name of a node is its host name.
x-node: &node
  <<: *tocsin
  command: ["serve"]
  env_file:
    - path: .env
      required: false
  environment:
    # Entries of .env that are not for the nodes.
    GRAFANA_PASSWORD: ""
    POSTGRES_PASSWORD: ""
    TOCSIN_IMAGE: ""
    TOCSIN_HOST: ${TOCSIN_HOST:-0.0.0.0}
    TOCSIN_CLUSTER: ${TOCSIN_CLUSTER:-tocsin-1=tocsin-1,tocsin-2=tocsin-2,tocsin-3=tocsin-3}
    TOCSIN_CLUSTER_TLS: ${TOCSIN_CLUSTER_TLS:-/cluster-tls}
    # Only what is in Docker's networks reaches the nodes.
    TOCSIN_TRUSTED_PROXIES: ${TOCSIN_TRUSTED_PROXIES:-10.0.0.0/8,172.16.0.0/12,192.168.0.0/16}
    TOCSIN_PUBLIC_METRICS: ${TOCSIN_PUBLIC_METRICS:-true}
    TOCSIN_BOOTSTRAP_KEY: ${TOCSIN_BOOTSTRAP_KEY:?run deploy/create-env.sh to create deploy/.env}
    # These may also come from the shell.
    TOCSIN_EGRESS_ALLOW:
    TOCSIN_RATE_LIMIT:
    TOCSIN_SECRET_KEY:
  depends_on:
    certificates:
      condition: service_completed_successfully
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
  # Mounted at /data, a new volume belongs to the image's user.
  certificates:
    <<: *tocsin
    entrypoint: ["sh", "-c", "test -e ca.pem || tocsin cluster certs ."]
    volumes:
      - cluster-tls:/data
    healthcheck:
      disable: true
    restart: "no"

  tocsin-1:
    <<: *node
    build:
      context: ..
    pull_policy: missing
    hostname: tocsin-1
    volumes:
      - tocsin-1:/data
      - cluster-tls:/cluster-tls:ro

  tocsin-2:
    <<: *node
    hostname: tocsin-2
    volumes:
      - tocsin-2:/data
      - cluster-tls:/cluster-tls:ro

  tocsin-3:
    <<: *node
    hostname: tocsin-3
    volumes:
      - tocsin-3:/data
      - cluster-tls:/cluster-tls:ro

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

volumes:
  cluster-tls:
  tocsin-1:
  tocsin-2:
  tocsin-3:
