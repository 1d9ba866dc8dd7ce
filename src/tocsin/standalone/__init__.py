"""``exec``, ``runner`` and ``watch host``, which run on hosts where Tocsin is not installed.

A node serves this package as one file, so it must work on Python 3.9 with the standard library
alone. ``api.site.single_file`` lists the few other modules that it may import.
"""
