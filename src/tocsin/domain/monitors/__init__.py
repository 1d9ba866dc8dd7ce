"""Monitors, which track programs that run elsewhere and report their runs to Tocsin.

A program sends *reports*, such as a start, a heartbeat, a success or a failure. A *run* lasts from
a start to its result. A *due time* is an instant at which the monitor's schedule expects a run, and
its *deadline* is that time plus the grace period. When a run starts, the run's time limit replaces
that deadline, and later starts do not extend it. All that a monitor knows is one ``MonitorState``.
A report, an edit or the passing of time turns that state into a ``MonitorUpdate``: the new state,
the *transitions* for its history, and the *signals* for ``domain.alerts``.

For example, a backup is due at 02:00, with a grace period of an hour. Its start report at 02:01
adds a run, and its success at 02:20 ends that run and leaves the monitor up (``apply_report``). The
next night nothing arrives. At 03:00 ``check_deadlines`` marks the monitor down, with a signal that
a run was missed. Had Tocsin itself been down at that time, the monitor would first be unknown, and
would get more time for the report.

What must stay true:

- After each update, ``check_at`` is the monitor's earliest deadline, or the next look at a failing
  queue that may hold its report. The store looks at a silent monitor only then.
- Deadlines use the server's clock. A client's clock may be wrong, and serves only to order its
  reports and to measure its runs.
- A repeated or outdated report does not end an alert, and does not count twice.
- A run that is alive keeps its alert, whatever other runs report.
- An outage of Tocsin raises no false alarm, but does not hide a program that stays silent
  afterwards.

The main modules are:

- ``model``, ``state``: the definition, the state, runs and reports
- ``due_times``: due times and deadlines
- ``report_filters``: a report's effective status by keywords, exit codes and minimum duration
- ``start_end_pairing``: matching of reports to runs
- ``repeated_and_late_reports``: duplicate and out-of-order reports
- ``apply_report``, ``deadlines``, ``pauses_and_edits``: the state after each of these
- ``proof``: the scheduled times without a proven success, which the safety net warns of
- ``transitions``: health changes and the resulting alert signals
- ``diagnosis``: the error, output and hint that an alert shows
"""
