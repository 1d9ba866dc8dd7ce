"""The ``tocsin config`` command, which shows a node's effective settings."""

from typing import Annotated

import typer
from rich.text import Text

from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import AsJson
from tocsin.cli.display.output import ListTable, print_json_lines, print_note

app = create_command_group("Inspect the settings of a node.")


@app.command()
def show(
    changed: Annotated[
        bool, typer.Option("--changed", help="Only settings that differ from their default.")
    ] = False,
    as_json: AsJson = False,
) -> None:
    """Show the effective settings of 'tocsin serve' and their sources."""
    from tocsin.cli.host.catalogue import format_value, group_settings, settings_catalogue
    from tocsin.cli.host.settings import (
        effective_settings,
        get_setting_source,
        unknown_variable_warnings,
    )

    settings = effective_settings({})
    listed = [
        setting
        for setting in settings_catalogue()
        if not changed or get_setting_source(setting) != "default"
    ]
    values = {s.name: format_value(s, getattr(settings, s.name)) for s in listed}
    if as_json:
        print_json_lines(
            {"name": s.name, "value": values[s.name], "source": get_setting_source(s)}
            for s in listed
        )
    elif not listed:
        print_note("every setting is at its default")
    else:
        table = ListTable("SETTING", "VALUE", "SOURCE", flexible=("VALUE",))
        for group, members in group_settings(listed):
            table.add("", "", "")
            table.add(Text(group, style="bold cyan"), "", "")
            for setting in members:
                source = get_setting_source(setting)
                style = "dim" if source == "default" else "yellow"
                table.add(setting.name, values[setting.name], Text(source, style=style))
        table.print()
    for warning in unknown_variable_warnings():
        print_note(f"Warning: {warning}")
