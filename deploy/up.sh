#!/bin/sh
# Starts or updates a Compose cluster: up.sh FILE [ARGUMENTS OF `docker compose up`]
# A plain `up` would replace all nodes at once, and only then find out that they cannot start.
set -eu
file=$1
shift

compose() { docker compose --file "$file" "$@"; }

# Lists the nodes whose health is (==) or is not (!=) "healthy".
nodes() {
  compose ps --all --format '{{.Service}} {{.Health}}' |
    awk "/^tocsin-/ && \$2 $1 \"healthy\" { print \$1 }" | sort -u
}

in_turn=true
for argument; do
  shift
  case $argument in
  --build)
    compose build
    continue # The last `up` need not build again.
    ;;
  --no-build) compose pull --policy missing ;;
  --no-deps) in_turn=false ;;
  esac
  set -- "$@" "$argument"
done

# Each of these fails on a setting that is not valid, and says why.
compose run --rm --no-deps -T load-balancer haproxy -c -f /usr/local/etc/haproxy/haproxy.cfg
if compose config --services | grep -qx migrate; then
  compose run --rm -T migrate
else
  compose run --rm --no-deps -T tocsin-1 config show >/dev/null
fi

# Some faults show only when a node starts, such as a wrong master key. The first node that fails
# ends the update. It comes first in the next one, so that a second attempt stops no second node.
healthy=$(nodes '==')
if $in_turn && [ -n "$healthy" ]; then
  for node in $(nodes '!=') $healthy; do
    compose up --wait --no-deps "$node" || {
      compose logs --tail 10 "$node"
      echo "$node did not start. The nodes after it were not replaced." >&2
      exit 1
    }
  done
fi
compose up --wait "$@"
