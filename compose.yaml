# Tocsin in one container, on SQLite. `docker compose up` starts it, and prints a sign-in link.
# Settings are optional, and go into the file .env. See docs/operations/docker.md.

# Not "tocsin", which is the cluster in deploy/.
name: tocsin-single

services:
  tocsin:
    # Without a checkout, as in Portainer or on a NAS, replace the next line with `image: NAME`.
    build: .
    hostname: tocsin
    # TOCSIN_HOST=0.0.0.0 opens Tocsin to the network. Set TOCSIN_PUBLIC_URL with it.
    ports:
      - ${TOCSIN_HOST:-127.0.0.1}:${TOCSIN_PORT:-8080}:8080
    env_file:
      - path: .env
        required: false
      # Portainer keeps a stack's variables in this file.
      - path: stack.env
        required: false
    environment:
      TOCSIN_PUBLIC_URL: ${TOCSIN_PUBLIC_URL:-http://${TOCSIN_HOST:-127.0.0.1}:${TOCSIN_PORT:-8080}}
      TOCSIN_BACKUP_DIR: ${TOCSIN_BACKUP_DIR:-/backups}
      # Your values of these two apply to the published port. Inside the container, they are fixed.
      TOCSIN_HOST: 0.0.0.0
      TOCSIN_PORT: "8080"
    volumes:
      - data:/data
      - backups:/backups
    extra_hosts:
      - host.docker.internal:host-gateway
    restart: unless-stopped
    # More than TOCSIN_SHUTDOWN_GRACE (30s) and the 5 s that the API's last requests get.
    stop_grace_period: 45s
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "3"

volumes:
  data:
    name: ${DATA_VOLUME:-${COMPOSE_PROJECT_NAME:-tocsin-single}_data}
  backups:
