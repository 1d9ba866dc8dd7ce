"""The ``tocsin serve`` command, which runs a node; it has one generated option per setting."""

import inspect
import sys
from typing import TYPE_CHECKING, Annotated, Any

import typer

from tocsin.cli.common.groups import HELP_OPTIONS
from tocsin.cli.common.help_text import add_help
from tocsin.cli.common.repeats import add_repeat_warnings
from tocsin.cli.common.running import run_command
from tocsin.cli.common.signatures import keyword_parameter, with_parameters
from tocsin.domain.errors import InvalidInput

if TYPE_CHECKING:
    from tocsin.cli.host.catalogue import Setting

HELP = "Start a node, which runs jobs and serves the API until SIGTERM or Ctrl-C."

_DETAILS = (
    f"{HELP}\n\n"
    "Every option can also be given as an environment variable; an option wins over its variable. "
    "Durations are written as 30s, 1h30m, 500ms, PT30S or a number of seconds."
)


def main() -> None:
    """Run ``tocsin serve`` and exit, without loading the other commands."""
    sys.exit(run_command(build_serve_command(), sys.argv[2:], name="tocsin serve"))


def serve_placeholder() -> None:
    """Represent ``serve`` in ``tocsin --help``, which avoids loading the server's settings."""


def build_serve_command() -> Any:
    """Build the ``serve`` command, with one option per setting."""
    from tocsin.cli.host.catalogue import settings_catalogue

    context = keyword_parameter("context", typer.Context, inspect.Parameter.empty)
    options = map(_setting_parameter, settings_catalogue())
    app = typer.Typer(add_completion=False, rich_markup_mode=None)
    app.command(
        "serve",
        help=_DETAILS,
        context_settings={"help_option_names": HELP_OPTIONS},
    )(with_parameters(_serve, [context, *options]))
    command = typer.main.get_command(app)
    add_repeat_warnings(command)
    add_help(command, "serve")
    return command


def _serve(context: typer.Context, **_: Any) -> None:
    from tocsin.cli.host.catalogue import settings_catalogue
    from tocsin.cli.host.settings import (
        effective_settings,
        invalid_settings_error,
        time_zone_warnings,
        unknown_variable_warnings,
    )

    # Settings reads the environment variables itself.
    options = {}
    for setting in settings_catalogue():
        if getattr(context.get_parameter_source(setting.name), "name", "") == "COMMANDLINE":
            value = context.params[setting.name]
            options[setting.name] = (
                setting.separator.join(filter(None, value)) if setting.separator else value
            )
    settings = effective_settings(options)
    for warning in unknown_variable_warnings() + time_zone_warnings():
        print(f"Warning: {warning}", file=sys.stderr)

    from tocsin.node.start import run

    try:
        exit_code = run(settings)
    except InvalidInput as error:
        raise invalid_settings_error(error) from None
    raise typer.Exit(exit_code)


def _setting_parameter(setting: Setting) -> inspect.Parameter:
    is_switch = setting.kind == "switch"
    option = typer.Option(
        f"{setting.option}/--no-{setting.option[2:]}" if is_switch else setting.option,
        help=_format_option_help(setting),
        envvar=setting.variable,
        show_envvar=False,
        metavar=None if is_switch else setting.kind.upper(),
        rich_help_panel=setting.group,
    )
    kind: Any = bool if is_switch else list[str] if setting.separator else str
    return keyword_parameter(setting.name, Annotated[kind | None, option])


def _format_option_help(setting: Setting) -> str:
    """Return a setting's help text with its default, range and variable."""
    parts = [f"default {setting.formatted_default}"] if setting.default else []
    if setting.accepted_values:
        parts.append(setting.accepted_values)
    parts += filter(None, (setting.variable, setting.file_variable))
    return f"{setting.description.replace('`', '')} [{' · '.join(parts)}]"
