"""The command line of ``tocsin runner``."""

from __future__ import annotations

import argparse
import json
import os
import signal
import sys
from collections.abc import Sequence
from pathlib import Path

import tocsin.client.tls  # noqa: F401  # an upgrade may replace the single file before it is needed
from tocsin.standalone.runner.addresses import find_servers
from tocsin.standalone.runner.check import check_files
from tocsin.standalone.runner.config import ConfigError
from tocsin.standalone.runner.environment import load_variables
from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.journal import ConnectionSettings, Journal
from tocsin.standalone.runner.log import log
from tocsin.standalone.runner.options import DEFAULT_MAX_RUNS, HELP, MAX_RUNS, OPTIONS
from tocsin.standalone.runner.parser import create_parser
from tocsin.standalone.runner.policy import SCRIPT_ENV_VARIABLE, Policy
from tocsin.standalone.runner.server import RunnerClient
from tocsin.standalone.runner.server_stop import SERVER_STOP_SIGNAL, STOP_GRACE_VARIABLE
from tocsin.standalone.runner.service import record_connection
from tocsin.standalone.runner.templates import CONFIG, STATE_DIRECTORY, UNIT, unit_allows_http


def main(args: Sequence[str], version: str) -> int:
    """Run until stopped; return 2 for an invalid option or configuration, 1 for other failures."""
    if args and args[0] == "setup":
        from tocsin.standalone.runner import setup

        return setup.main(args[1:])
    if args and args[0] == "adopt":
        from tocsin.standalone.adopt import command

        return command.main(args[1:])
    options = _build_parser().parse_args(args)
    directory = Path(options.state_dir or _default_state_directory()).absolute()
    try:
        path = _find_config(options)
        load_variables(path)
        files = ConfigFiles(path)
        if not options.check:
            files.restore(directory)
        files.reload()
        config = files.config
        if options.check:
            options.allow_http |= path == Path(CONFIG) and unit_allows_http(Path(UNIT))
            return check_files(files, lambda: _find_connection_settings(options, files))
        if str(path) in files.errors and not files.is_accepted(path):
            raise ConfigError(f"{path}: {files.errors[str(path)]}")
        if sys.platform != "linux":
            raise ConfigError("the runner needs Linux, to find all processes of a command")
        max_runs = _parse_max_runs(options.max_runs)
        settings = _find_connection_settings(options, files)
    except ConfigError as error:
        return _print_error(str(error), 2)
    from tocsin.standalone.runner.loop import Runner

    _set_up_stdio_and_signals()
    try:
        journal = Journal(directory)
    except BlockingIOError:
        return _print_error(
            f"another runner uses {directory}; stop it, or pass another --state-dir", 1
        )
    except OSError as error:
        return _print_error(f"cannot use the state directory {directory}: {error.strerror}", 1)
    journal.write_settings(settings)
    log("runner.started", version=version, config=str(path), commands=len(config.commands))
    files.keep_copy(directory)
    script_env = json.loads(os.environ.get(SCRIPT_ENV_VARIABLE, "{}"))
    policy = Policy(files, free_form=options.allow_any_command, script_env=script_env)
    policy.log_rejections()
    stop_grace = float(os.environ.get(STOP_GRACE_VARIABLE, "0"))
    runner = Runner(RunnerClient(settings, version), journal, policy, max_runs, stop_grace)

    def stop_with_server(*_: object) -> None:
        journal.record_stop()
        log("runner.stopping", note="running commands must end before the server does")
        runner.finish_runs()
        log("runner.stopped")
        os._exit(0)

    if STOP_GRACE_VARIABLE in os.environ:
        signal.signal(SERVER_STOP_SIGNAL, stop_with_server)

    def on_admission() -> None:
        _exit_on_signals(journal)
        record_connection(directory)

    return runner.run(on_admission)


def _build_parser() -> argparse.ArgumentParser:
    parser = create_parser(prog="tocsin runner", description=HELP)
    for name, placeholder, text in OPTIONS:
        if placeholder:
            action = "append" if name == "--server" else "store"
            parser.add_argument(name, metavar=placeholder, help=text, action=action)
        else:
            parser.add_argument(name, help=text, action="store_true")
    return parser


def _find_config(options: argparse.Namespace) -> Path:
    if options.config:
        path = Path(options.config).absolute()
    elif os.geteuid() == 0:
        path = Path(CONFIG)
    else:
        path = _xdg_directory("XDG_CONFIG_HOME", ".config") / "runner.toml"
    optional = options.allow_any_command and not (options.config or options.check)
    if not optional and not os.path.exists(path):  # noqa: PTH110  # does not raise
        raise ConfigError(
            f"cannot find {path}, which names the commands that jobs may run on this host; "
            "create it, or pass --config FILE"
        )
    return path


def _default_state_directory() -> Path:
    if os.geteuid() == 0:
        return Path(STATE_DIRECTORY)
    return _xdg_directory("XDG_STATE_HOME", ".local/state") / "runner"


def _xdg_directory(variable: str, default: str) -> Path:
    return Path(os.environ.get(variable) or os.path.expanduser(f"~/{default}"), "tocsin")  # noqa: PTH111


def _parse_max_runs(text: str | None) -> int:
    if text is None:
        return DEFAULT_MAX_RUNS
    if not (text.isdecimal() and 1 <= int(text[:9]) <= MAX_RUNS):
        raise ConfigError(f"--max-runs takes a number from 1 to {MAX_RUNS}, not {text!r}")
    return int(text)


def _find_connection_settings(
    options: argparse.Namespace, files: ConfigFiles
) -> ConnectionSettings:
    addresses = find_servers(options.server, files.config.servers, allow_http=options.allow_http)
    if options.key_file:
        settings = ConnectionSettings(addresses, "", str(Path(options.key_file).absolute()))
        problem = f"--key-file: {options.key_file} must be readable and hold only the key"
    else:
        key = os.environ.get("TOCSIN_KEY", "")
        beside = None if key else str(files.path.with_suffix(".key"))
        settings = ConnectionSettings(addresses, key, beside)
        problem = "no key: pass --key-file FILE or set TOCSIN_KEY, or run tocsin runner setup"
    if not settings.read_key():
        raise ConfigError(problem)
    return settings


def _set_up_stdio_and_signals() -> None:
    while (descriptor := os.open(os.devnull, os.O_RDWR)) <= 2:
        pass  # a closed standard stream must not become the journal
    os.close(descriptor)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    signal.signal(signal.SIGHUP, signal.SIG_IGN)  # the file is read again without it
    _exit_on_signals(None)


def _exit_on_signals(journal: Journal | None) -> None:
    def stop(*_: object) -> None:
        if journal:
            journal.record_stop()
        log("runner.stopped", note="the runner does not stop running commands")
        os._exit(0)

    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, stop)


def _print_error(message: str, status: int) -> int:
    print(f"tocsin runner: {message}", file=sys.stderr)
    return status
