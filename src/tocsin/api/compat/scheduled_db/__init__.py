"""Emulation of the ``scheduled-db`` API, with one-time and cron jobs."""

from tocsin.api.compat.error_format import simple_error_body as error_body
from tocsin.api.compat.scheduled_db.jobs import NAME
from tocsin.api.compat.scheduled_db.routes import add_routes

PREFIXES = ("",)

__all__ = ["NAME", "PREFIXES", "add_routes", "error_body"]
