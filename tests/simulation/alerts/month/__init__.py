"""An ordinary month at a healthy company, judged by the emails that its people get.

``live_month(seed)`` in ``story`` returns the month's ``Record``, with all emails and webhooks.

- ``company``: the jobs, the crontabs, and the application's own scheduler
- ``story``: the deploys, reboots and failures
- ``world``: the node, the called application and the inbox, in virtual time
- ``clients``: the real command line, ``tocsin exec`` and library, on the virtual clock
- ``curl``: a model of curl, with the options that the manual gives it
- ``oracle``: which messages somebody needed

To save CPU time, work that runs more often than hourly has a schedule for only the days and hours
around its events, and most hourly work rests at night. No pause or edit serves that purpose.
"""
