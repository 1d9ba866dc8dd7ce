"""SQL that leaves free pages in a SQLite file."""

WASTE = """
    CREATE TABLE waste (x);
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000)
    INSERT INTO waste SELECT zeroblob(2000) FROM n;
    DROP TABLE waste"""
