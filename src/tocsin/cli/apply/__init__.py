"""The ``apply`` and ``export`` commands, which keep resource definitions in files."""
