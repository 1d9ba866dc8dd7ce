"""Convert the files of other schedulers to job and monitor definitions.

::

    detection   the formats, and how each is recognized
    documents   parses JSON and YAML
    reader      calls the reader of a file's format
    results     what readers return, validated with the server's own rules
    entries     names the results, by the rule in ``stable_names``
    targets     builds a job's target; turns unresolved references into secrets or errors
    formats     one reader for each format, and their schedule dialects
    commands    crontabs and systemd timers as command jobs, and the runner's file
    shell       curl and wget command lines as HTTP targets
    hcl         Terraform expressions
    discovery   monitors for crontabs and systemd timers, with the lines that report to them

The commands in ``cli`` read the files and print the results. The API converts pasted text.
"""
