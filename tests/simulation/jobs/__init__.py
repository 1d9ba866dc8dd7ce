"""A seeded simulation of what Tocsin says about jobs: their runs, incidents and reports.

A user does whatever the OpenAPI document declares, while targets fail in various ways. Afterwards
the oracle (``check_*``) judges the ``History``. No module here imports Tocsin.
"""
