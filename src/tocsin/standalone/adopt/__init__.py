"""``tocsin runner adopt``, which moves the lines of a host's crontabs to its runner, and back.

The server converts the lines (``plan``). Each becomes a file in ``runner.d`` (``command_files``),
at first with a job that cannot fire. Once the server has stored that job, the ``handover`` disables
the line in cron and lets the job start at the next full minute. Cron acts only at full minutes, so
each scheduled time belongs to exactly one of the two.

There is no other state: a disabled line names its command, and a command's file names its crontab.
"""
