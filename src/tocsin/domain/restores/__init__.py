"""Restores: what Tocsin does when its database has gone back in time.

A backup does not know what happened after it. A payment that it shows as due may have been made,
and a person whom it lets in may have left. A restored database is therefore *held*: its nodes
serve the API and store what arrives, but start nothing until an admin *releases* it.

A *review* turns the work that may have been done into periods that need a check, and lists them.
It runs at the restore, so that no later pause or edit can hide that work. It runs again at the
release, for the time of the hold.

For example, a backup is made on Monday and restored on Wednesday. Tuesday's payroll gets on the
list of undone work, where a person marks it as done or repairs it. Thursday's runs as usual.
"""
