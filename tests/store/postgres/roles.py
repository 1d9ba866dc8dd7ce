"""Run SQL, and connect as a role with limited grants."""

import itertools
import os

import psycopg

_numbers = itertools.count()
GRANTS = "GRANT ALL ON SCHEMA public TO {role}; GRANT ALL ON ALL TABLES IN SCHEMA public TO {role}"


def sql(url, statement):
    with psycopg.connect(url, autocommit=True, client_encoding="UTF8") as conn:
        cursor = conn.execute(statement)
        return cursor.fetchall() if cursor.description else []


def as_new_role(url, grants):
    role = f"role{os.getpid()}_{next(_numbers)}"
    sql(url, f"CREATE ROLE {role} LOGIN; {grants.format(role=role)}")
    return url.replace("postgres@", f"{role}@")
