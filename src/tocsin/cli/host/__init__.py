"""Commands that run on a server's own machine, such as ``serve`` and ``migrate``."""
