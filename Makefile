# Needs make, Python 3.14 or newer and, for the web UI, Node.js 26; everything else is fetched into .tools and .venv.
# `make` alone lists the targets.

.DEFAULT_GOAL := help
.PHONY: help run quick test test-slow test-all fuzz mutate programs lint check audit bench bench-tools profile format docs clean \
	ui client screenshots compose-up compose-logs compose-down

# The recipes and the tests use the POSIX utilities.
export PATH := $(PATH):/usr/bin:/bin

# Keep the shell's Python settings out of this project's environment.
unexport VIRTUAL_ENV PYTHONHOME PYTHONPATH UV_PROJECT_ENVIRONMENT PYTHONDONTWRITEBYTECODE

# $(call python,MODULE) is the Python of .python-version, or else the first that is new enough, if it has that module.
# `make PYTHON=/path/to/python3 …` names another.
python = $(or $(PYTHON),$(shell for python in python$$(cat .python-version) python3 python3.15 python; do \
	"$$python" -c 'import sys, $(1); sys.exit(sys.version_info < (3, 14))' 2>/dev/null \
	&& echo "$$python" && break; done))

# The uv of the machine, or one of our own.
UV := $(or $(shell command -v uv 2>/dev/null),.tools/bin/uv)

BIN := .venv/bin
PROGRAMS := $(BIN)/python -m tests.support.suite.needs
# Stamps of what .venv holds: Tocsin's dependencies, or these and everything for development.
INSTALLED := .venv/.installed
SYNCED := .venv/.synced
SYNC = $(UV) sync --frozen --compile-bytecode $(addprefix --python ,$(call python,sqlite3))

help:  ## List the targets
	@echo "Targets:"
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@echo
	@echo 'ARGS="…" passes arguments: make run ARGS="--port 9000", make test ARGS="-k cli -x"'

# The log of the demonstration jobs would push the first key off the screen.
run: export TOCSIN_LOG_LEVEL ?= error
run: $(INSTALLED)  ## Start Tocsin with demonstration jobs, on data/tocsin.db
	@mkdir -p data
	@$(BIN)/python tools/ui.py build || echo "Continuing without the web UI; the API still works."
	$(BIN)/tocsin serve --demo --database sqlite:///data/tocsin.db $(ARGS)

COMPOSE_FILE ?= deploy/compose.yaml
COMPOSE = docker compose --file $(COMPOSE_FILE)

compose-up: deploy/.env  ## Start three nodes, PostgreSQL and Grafana with Docker Compose
	deploy/up.sh $(COMPOSE_FILE) $(or $(ARGS),--build)
	@echo "Tocsin is ready, by default at http://127.0.0.1:8080. Sign in with TOCSIN_BOOTSTRAP_KEY from deploy/.env."

compose-logs: deploy/.env  ## Follow the logs of the Compose set-up
	$(COMPOSE) logs $(or $(ARGS),--follow --tail 100)

compose-down: deploy/.env  ## Stop it and keep its data; ARGS=--volumes deletes the data
	$(COMPOSE) down $(ARGS)

deploy/.env:
	@deploy/create-env.sh

QUICK := $(addprefix tests/unit/,schedule monitors alerts jobs engine/test_dispatch.py delivery/test_deliver.py) \
	$(addprefix tests/api/,jobs/test_create.py jobs/test_edits.py jobs/test_fields.py \
		executions/test_trigger_cancel_retry_list.py monitors/test_reports.py alerts/test_channels.py)
quick: $(SYNCED)  ## Run the core tests, in under two minutes
	$(BIN)/pytest --quiet --parallel $(QUICK) $(ARGS)

# Each of these installs what its tests need. --static adds `make lint` and the unit tests of the web UI.
test: $(SYNCED)  ## Run the static checks and the fast tests of every feature
	@$(BIN)/python -m tests.support.suite --tier=fast $(or $(ARGS),--static)

test-slow: $(SYNCED)  ## Run the rest of CI: clusters, other servers and slow tests
	@$(BIN)/python -m tests.support.suite --tier=slow $(ARGS)

test-all: $(SYNCED)  ## Run both, with every fault, store and seed: ARGS=tests/chaos
	@$(BIN)/python -m tests.support.suite --exhaustive $(or $(ARGS),--static)

# atheris has wheels for few platforms, so it is installed only here.
fuzz: $(SYNCED)  ## Fuzz the parsers and the API: ARGS="icalendar --seconds 300"
	@$(UV) pip install --quiet --python $(BIN)/python "atheris>=3,<4"
	$(BIN)/python -m tests.growth.inputs.fuzz $(ARGS)

mutate: $(SYNCED)  ## Plant faults that the unit tests must catch: ARGS="--seed 2"
	@$(UV) pip install --quiet --python $(BIN)/python "cosmic-ray>=8.4,<9"
	$(BIN)/python tools/mutate.py $(ARGS)

programs: $(SYNCED)  ## Install programs that tests need: ARGS="postgres etcd"
	@$(PROGRAMS) $(ARGS)

lint: $(SYNCED)  ## Check format, lint, types, layers and generated files
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/mypy
	$(BIN)/lint-imports --no-logo
	$(BIN)/python tools/configuration_reference.py --check
	$(BIN)/python tools/metrics_reference.py --check
	$(BIN)/python tools/sync_client.py --check
	$(BIN)/python tools/sync_version.py --check
	$(BIN)/python tools/ui_client.py
	$(BIN)/python tools/ui.py npm run --silent lint
	$(BIN)/python tools/ui.py npm run --silent types

check: lint  ## The same, and known vulnerabilities of dependencies
	$(BIN)/python tools/audit.py --uv $(UV)

ui: $(SYNCED)  ## Build the web UI, unless it is up to date
	@$(BIN)/python tools/ui.py build

client: $(SYNCED)  ## Generate the web UI's API types for an editor; `lint` does it too
	$(BIN)/python tools/ui_client.py

screenshots: $(SYNCED)  ## Take the screenshots for the documentation
	@$(PROGRAMS) ui chromium
	$(BIN)/python -m tests.e2e.screenshots docs/images $(ARGS)

# `check` runs this once a day too, but only warns when offline.
audit: $(SYNCED)  ## Check dependencies for vulnerabilities; fail if offline
	$(BIN)/python tools/audit.py --uv $(UV) --strict

bench: $(SYNCED)  ## Measure throughput, lateness and footprint
	@$(PROGRAMS) postgres etcd python39 kubernetes
	$(BIN)/python -m bench $(ARGS)

# Profiling another process needs root, or the capability SYS_PTRACE.
profile: $(SYNCED)  ## Profile fires and write flame graphs to data/profile
	@$(PROGRAMS) postgres
	$(BIN)/python -m bench profile profile-steady pg-profile pg-profile-steady --runs 1 --flamegraphs data/profile $(ARGS)

# RUNLEVEL=1: install the packages without starting their services.
bench-tools: | $(UV)  ## Install nginx, Redis and other schedulers for benchmarks
	@if [ "$$(id -u)" -eq 0 ] && command -v apt-get >/dev/null; then \
		apt-get update -qq && RUNLEVEL=1 DEBIAN_FRONTEND=noninteractive apt-get \
			-o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends nginx-light \
			libnginx-mod-http-echo redis-server; \
	else \
		PATH="$$PATH:/usr/sbin:/usr/local/sbin"; missing=0; \
		for program in nginx redis-server; do command -v $$program >/dev/null || { \
			echo "Not installed, and only root can: $$program" >&2; missing=1; }; done; \
		exit $$missing; \
	fi
	@command -v npm >/dev/null || { echo "npm is missing: some of the peers are its packages" >&2; exit 1; }
	npm ci --prefix bench/peers --no-audit --no-fund
	$(UV) sync --project bench/peers --frozen

format: $(SYNCED)  ## Format the code and apply automatic lint fixes
	$(BIN)/ruff check --fix-only .
	$(BIN)/ruff format .
	$(BIN)/python tools/ui.py npm run --silent format

docs: $(SYNCED)  ## Generate the lists of settings and metrics; copy the version
	$(BIN)/python tools/configuration_reference.py
	$(BIN)/python tools/metrics_reference.py
	$(BIN)/python tools/sync_version.py

clean:  ## Remove build output and environments; keep data/
	rm -rf bench/peers/.venv bench/peers/node_modules
	rm -rf ui/node_modules ui/src/api/schema.ts src/tocsin/ui/static
	rm -rf .venv .tools dist .mypy_cache .ruff_cache .hypothesis .import_linter_cache
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

# --inexact leaves the development packages where they are. The form for a calendar needs `holidays`.
$(INSTALLED): pyproject.toml uv.lock | $(UV)
	@echo "Installing the dependencies into .venv"
	@$(SYNC) --quiet --no-default-groups --extra holidays --inexact
	@touch $@

$(SYNCED): pyproject.toml uv.lock | $(UV)
	$(SYNC) --all-extras
	@touch $@ $(INSTALLED)

.tools/bin/uv:
	@$(or $(call python,ensurepip),false) -m venv .tools || { \
		echo "Python 3.14 or newer is needed, with venv" >&2; \
		echo "If it is not on the PATH: make PYTHON=/path/to/python3" >&2; \
		rm -rf .tools; exit 1; }
	.tools/bin/python -m pip install --quiet --disable-pip-version-check "uv>=0.9"
