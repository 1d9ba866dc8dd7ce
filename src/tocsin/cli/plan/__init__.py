"""Planning and execution for ``tocsin apply``.

- ``desired``, ``current``: the state in the files and on the server
- ``steps``, ``planning``: the changes between the two
- ``dependencies``: jobs that use something which the same plan creates
- ``owners``: ownership records
- ``references``: protection of referenced resources from pruning
- ``channels``: the default channel and delivery warnings
- ``execute``, ``render``: running and printing a plan
"""
