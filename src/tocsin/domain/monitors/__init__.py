"""Monitors, which track external programs that report their runs to Tocsin.

A monitor has a deadline for its next success. When a run starts, the run's time limit replaces the
schedule's deadline; later starts do not extend it. See docs/monitoring/monitors.md.

- ``model``, ``state``: the definition, the state, runs and reports
- ``due_times``: due times and deadlines
- ``report_filters``: a report's effective status by keywords, exit codes and minimum duration
- ``start_end_pairing``: matching of reports to runs
- ``repeated_and_late_reports``: duplicate and out-of-order reports
- ``apply_report``, ``deadlines``, ``pauses_and_edits``: the state after each of these
- ``transitions``: health changes and the resulting alert signals
- ``diagnosis``: the error, output and hint that an alert shows
"""
