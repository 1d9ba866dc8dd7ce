"""``tocsin watch host``, a source whose entries are the host's crontab lines and systemd timers.

``cron_entries`` and ``timers`` list them. ``cron_runs`` and ``unit_runs`` turn the ``journal`` into
reports. ``shell_script`` lets a cron job log its own result, and ``cron_results`` says what a
result cannot show. The journal is also the queue: the ``watcher`` saves its position only after the
server has the reports. No command leaves the host.
"""
