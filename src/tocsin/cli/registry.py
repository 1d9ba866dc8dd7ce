"""The table of top-level commands. A command's module is imported only when it is used."""

from dataclasses import KW_ONLY, dataclass
from pkgutil import resolve_name
from typing import Any

import typer
from typer.models import CommandInfo

from tocsin.cli.common.identity_options import add_identity_options, with_identity_options
from tocsin.cli.common.lazy_commands import build_command, build_group

_SERVER_PANEL = "Server commands"
_CLIENT_PANEL = "Client commands"


@dataclass(frozen=True)
class CommandEntry:
    """Where a command or a group is defined, and how it is registered."""

    source: str
    """``MODULE:NAME`` below ``tocsin.cli``: a function, a group, or a dict of groups by name."""
    _: KW_ONLY
    panel: str = _CLIENT_PANEL
    identity: bool = True
    """Whether ``--key`` and ``--namespace`` are added wherever there is a ``--server``."""
    help_source: str | None = None
    """The full ``MODULE:NAME`` of a help text that replaces the function's docstring."""
    context: dict[str, Any] | None = None
    hidden: bool = False
    """Whether only ``--help-all`` names it."""

    def load(self, name: str) -> Any:
        """Import and build the command."""
        found = resolve_name(f"tocsin.cli.{self.source}")
        if isinstance(found, dict):
            found = found[name]
        if isinstance(found, typer.Typer):
            group = add_identity_options(found) if self.identity else found
            return build_group(group, name, self.panel, hidden=self.hidden)
        info = CommandInfo(
            name,
            callback=with_identity_options(found) if self.identity else found,
            help=resolve_name(self.help_source) if self.help_source else None,
            context_settings=self.context,
            rich_help_panel=self.panel,
            hidden=self.hidden,
        )
        return build_command(info)


COMMANDS = {
    "serve": CommandEntry(
        "host.serve:serve_placeholder",
        panel=_SERVER_PANEL,
        help_source="tocsin.cli.host.serve:HELP",
    ),
    "runner": CommandEntry(
        "host.runner:runner",
        panel=_SERVER_PANEL,
        identity=False,
        help_source="tocsin.standalone.runner.options:HELP",
    ),
    "migrate": CommandEntry("host.migrate:migrate", panel=_SERVER_PANEL, identity=False),
    "doctor": CommandEntry("host.doctor:doctor", panel=_SERVER_PANEL),
    "version": CommandEntry("host.version:version", panel=_SERVER_PANEL),
    # Everything after the wrapped command's name belongs to that command.
    "exec": CommandEntry("exec.command:exec_command", context={"allow_interspersed_args": False}),
    "apply": CommandEntry("apply.command:apply"),
    "import": CommandEntry("imports.import_command:import_command", identity=False),
    "export": CommandEntry("apply.export:export"),
    "discover": CommandEntry("discover.command:discover", identity=False, hidden=True),
    "rehearse": CommandEntry("rehearse.command:rehearse"),
    "reliability": CommandEntry("reliability.command:reliability"),
    "status": CommandEntry("cluster.status:status"),
    "undone": CommandEntry("jobs.undone:undone"),
    "paused": CommandEntry("alerts.paused:paused"),
    "namespaces": CommandEntry("access.namespaces:namespaces"),
    "audit": CommandEntry("access.audit:audit"),
    "login": CommandEntry("access.login:login", identity=False),
    "logout": CommandEntry("access.login:logout", identity=False),
    "whoami": CommandEntry("access.login:whoami"),
    "help": CommandEntry("main:show_help"),
    "database": CommandEntry("host.database:app", panel=_SERVER_PANEL),
    "config": CommandEntry("host.config:app", panel=_SERVER_PANEL, identity=False),
    "jobs": CommandEntry("jobs.commands:app"),
    "monitors": CommandEntry("monitors.commands:app"),
    "sources": CommandEntry("sources.commands:app"),
    "watch": CommandEntry("watch.command:app"),
    "runs": CommandEntry("executions.commands:app"),
    "runners": CommandEntry("runners.commands:app"),
    "incidents": CommandEntry("alerts.incidents:app"),
    "channels": CommandEntry("alerts.settings:GROUPS"),
    "rules": CommandEntry("alerts.settings:GROUPS"),
    "silences": CommandEntry("alerts.settings:GROUPS"),
    "boards": CommandEntry("alerts.settings:GROUPS"),
    "digests": CommandEntry("alerts.settings:GROUPS"),
    "credentials": CommandEntry("alerts.settings:GROUPS"),
    "calendars": CommandEntry("calendars.commands:app"),
    "pools": CommandEntry("pools.commands:app"),
    "secrets": CommandEntry("access.secrets:app"),
    "signing": CommandEntry("access.secrets:signing_app"),
    "cluster": CommandEntry("cluster.members:app"),
    "nodes": CommandEntry("cluster.nodes:app"),
    "people": CommandEntry("access.people:app"),
    "keys": CommandEntry("access.keys:app"),
    "sessions": CommandEntry("access.sessions:app"),
    "limits": CommandEntry("access.limits:app"),
    "demo": CommandEntry("jobs.demo:app"),
}
"""In the order of ``--help-all``."""
