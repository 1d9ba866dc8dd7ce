"""``tocsin runner setup``, which registers a host and installs its runner as a systemd service.

Each step keeps what is already there, so the command can be repeated, also after it was cut off.
"""

from __future__ import annotations

import argparse
import json
import os
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tocsin.standalone.connection import normalize_address
from tocsin.standalone.runner.addresses import call_any_node, find_servers
from tocsin.standalone.runner.any_command import describe_any_command, set_any_command
from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.environment import given_variables, load_variables
from tocsin.standalone.runner.failure import Failed, run_command
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.installer import Installer, default_name
from tocsin.standalone.runner.journal import ConnectionSettings
from tocsin.standalone.runner.parser import create_parser
from tocsin.standalone.runner.service import has_systemd, start_and_observe_service
from tocsin.standalone.runner.templates import (
    CONFIG,
    EXAMPLE,
    KEY,
    STATE_DIRECTORY,
    UNIT,
    UNIT_NAME,
    format_unit,
    unit_allows_http,
)

TOKEN_VARIABLE = "TOCSIN_ENROLMENT_TOKEN"  # noqa: S105  # its name

_KEY_PREFIX = "tcs_runner_"


def main(args: Sequence[str]) -> int:
    """Set up this host, and return the exit status."""
    options = _build_parser().parse_args(args)
    setup = Setup(options, options.root)
    return run_command("runner setup", lambda: print(setup.run()), needs_root=not options.root)


def _build_parser() -> argparse.ArgumentParser:
    parser = create_parser(
        prog="tocsin runner setup",
        description="Register this host, and install and start its runner. Running it again "
        "upgrades the program, and keeps the key, the commands and the unit.",
    )
    add_setup_options(parser)
    parser.add_argument(
        "--root", metavar="DIR", help="Install below this directory, and start nothing."
    )
    return parser


def add_setup_options(parser: argparse.ArgumentParser) -> None:
    """Add the options that ``Setup`` reads."""
    add = parser.add_argument
    add("--server", metavar="URL", action="append", help="URL of a node; repeat it for several.")
    add(
        "--token",
        default=os.environ.get(TOKEN_VARIABLE, ""),
        help=f"From 'tocsin runners token', or the key of an existing runner. Default: "
        f"${TOKEN_VARIABLE}.",
    )
    add("--name", help="The runner's name. Default: the host's name up to the first dot.")
    add("--allow-http", action="store_true", help="Connect to another machine without TLS.")
    add(
        "--allow-any-command",
        action=argparse.BooleanOptionalAction,
        help="Also run the scripts that are typed into jobs, as root unless the job names a user. "
        "Whoever may define command jobs then controls this host. Default: as before, or off.",
    )


class Setup:
    """Installs or upgrades the runner of this host, or of an image below ``root``."""

    def __init__(self, options: argparse.Namespace, root: str | None = None) -> None:
        self._options = options
        self._is_image = bool(root)
        self._installer = Installer(Path(root or "/").absolute(), is_image=self._is_image)

    def run(self) -> str:
        """Install and start the runner; return what the user can do next."""
        files = ConfigFiles(self._installer.path(CONFIG))
        variables = given_variables()
        load_variables(files.path)
        for name, value in given_variables().items():
            if value != os.environ[name]:  # Version 0.3.0 saved relative paths.
                variables[name] = value
        files.reload()
        if reason := files.errors.get(str(files.path)):
            raise ConfigError(f"{files.path}: {reason}")
        listed, unit = files.config.servers, self._installer.path(UNIT)
        allow_http = self._options.allow_http or unit_allows_http(unit)
        servers = find_servers(self._options.server, listed, allow_http=allow_http)
        if listed and set(servers).isdisjoint(map(normalize_address, listed)):
            raise ConfigError(f"{files.path} has other servers; change them there first")
        runner = self._register(servers)
        if not listed:
            text = files.path.read_text("utf-8-sig") if files.path.exists() else EXAMPLE
            self._installer.write(
                CONFIG, f"servers = {json.dumps(servers)}\n\n{text}".encode(), 0o600
            )
        files.directory.mkdir(exist_ok=True)
        is_upgrade = unit.exists() and not self._is_image and has_systemd()
        try:
            self._installer.save_variables(variables)
            program = self._installer.install_program()
            if not unit.exists():
                self._installer.write(
                    UNIT, format_unit(program, allow_http=allow_http).encode(), 0o644
                )
            if self._options.allow_any_command is not None:
                set_any_command(self._installer, allowed=self._options.allow_any_command)
            self._start()
        except BaseException:
            if is_upgrade:
                self._installer.roll_back(UNIT_NAME)
            raise
        print(describe_any_command(self._installer))
        advice = (
            f"Add commands to {files.path} or {files.directory}/NAME.toml,\n"
            f"and check them with: sudo {shlex.join(program)} runner --check"
        )
        if not runner["allow_schedules"]:
            advice += f"\nSchedules there need: tocsin runners allow-schedules {runner['name']}"
        return advice

    def _register(self, servers: Sequence[str]) -> dict[str, Any]:
        """Find the runner that this host already is, or else enrol it with a new key."""
        token, name, pending = self._options.token.strip(), self._options.name, f"{KEY}.new"
        if not (token.isascii() and token.isprintable()):
            raise ConfigError("--token: this is not a token from 'tocsin runners token'")
        given = token.startswith(_KEY_PREFIX)
        for key in [token] if given else filter(None, map(self._read_key, (KEY, pending))):
            status, runner = call_any_node(servers, "check", key, {})
            if status == 200:
                break
        else:
            if given or not token:
                raise Failed(
                    "the server does not know this host's key; pass --token with a token from "
                    "'tocsin runners token', or with a key from 'tocsin runners rotate NAME'"
                )
            # The key is on disk before the server learns it, so a lost response loses nothing.
            key = _KEY_PREFIX + os.urandom(32).hex()
            self._installer.write(pending, key.encode(), 0o600, quiet=True)
            body = {"name": name or default_name(), "key": key}
            status, runner = call_any_node(servers, "enrol", token, body)
            if status != 200:
                self._installer.path(pending).unlink()
                errors = [error["message"] for error in runner.get("errors", ())]
                raise Failed("; ".join(errors) or runner.get("detail") or f"status {status}")
        if name not in {None, runner["name"]}:
            raise Failed(
                f"this host has the key of the runner {runner['name']}, not of {name}; to make "
                f"it a new runner, delete {self._installer.path(KEY)} first"
            )
        print(f"runner {runner['name']}, labels: {', '.join(runner['labels']) or 'none'}")
        if key != self._read_key(KEY):
            self._installer.write(KEY, f"{key}\n".encode(), 0o600)
        self._installer.path(pending).unlink(missing_ok=True)
        return runner

    def _read_key(self, path: str) -> str:
        return ConnectionSettings([], "", str(self._installer.path(path))).read_key()

    def _start(self) -> None:
        if self._is_image:
            link = self._installer.path(UNIT).parent / "multi-user.target.wants" / UNIT_NAME
            link.parent.mkdir(exist_ok=True)
            if not link.is_symlink():
                link.symlink_to(UNIT)
            print(f"enabled {UNIT_NAME}, which starts at the next boot")
            return
        if not has_systemd():
            raise Failed(
                "the files are in place, but systemd is not running; have this host's service "
                "manager run: tocsin runner"
            )
        print(f"starting {UNIT_NAME}", flush=True)
        start_and_observe_service(UNIT_NAME, STATE_DIRECTORY)
        print(f"{UNIT_NAME} is running, and the server has accepted its poll")
