"""``tocsin runner``, which runs the commands of jobs on a host.

The runner (``loop``) is one thread that polls the server for runs. For each run offered, it writes
a random token (the claim) to its ``journal``, requests the run with that token, and forks a
``supervisor``. The supervisor starts and stops the command and reports directly to the server, so a
run continues if the runner exits.

The server also announces runs shortly before they are due. The runner forks their supervisors at
once; each requests its run, and the server responds when the run is due.

An attempt starts at most once: the server grants it to only one token, and only the process that
has locked the token's journal entry may start it, after recording the start.
"""
