"""Jobs whose explanation or fix is easy to get wrong. The argument names one."""

import sys

import psycopg


def bill_each() -> None:
    """Commits after each invoice, which releases any lock of the first transaction."""
    with psycopg.connect() as connection:
        for invoice, amount in connection.execute("SELECT id, amount FROM invoices WHERE NOT billed").fetchall():
            connection.execute("INSERT INTO charges (invoice_id, amount) VALUES (%s, %s)", [invoice, amount])
            connection.execute("UPDATE invoices SET billed = true WHERE id = %s", [invoice])
            connection.commit()


def bill_in_snapshot() -> None:
    """The driver begins each transaction by itself, so even the statement of a lock takes the snapshot."""
    with psycopg.connect() as connection:
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        if connection.execute("SELECT count(*) FROM charges WHERE amount > 0").fetchone() == (0,):
            connection.execute("INSERT INTO charges (invoice_id, amount) VALUES (1, 30)")


def bill_by_number() -> None:
    """Under a snapshot, a lock must precede the query that finds the ID by which it could be named."""
    with psycopg.connect() as connection:
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        (invoice,) = connection.execute("SELECT id FROM invoices WHERE number = 'A-1'").fetchall()[0]
        if connection.execute("SELECT count(*) FROM charges WHERE invoice_id = %s", [invoice]).fetchone() == (0,):
            connection.execute("INSERT INTO charges (invoice_id, amount) VALUES (%s, 30)", [invoice])


def bill_in_autocommit() -> None:
    """Locks its rows without a transaction."""
    with psycopg.connect(autocommit=True) as connection:
        for (invoice,) in connection.execute("SELECT id FROM invoices WHERE NOT billed FOR UPDATE").fetchall():
            connection.execute("INSERT INTO charges (invoice_id, amount) VALUES (%s, 30)", [invoice])
            connection.execute("UPDATE invoices SET billed = true WHERE id = %s", [invoice])


def fire_triggers() -> None:
    """Locks a row that was never inserted."""
    with psycopg.connect() as connection:
        connection.execute("SELECT * FROM locks WHERE name = 'schedule' FOR UPDATE")
        for (trigger,) in connection.execute("SELECT id FROM triggers WHERE due").fetchall():
            connection.execute("INSERT INTO firings (trigger) VALUES (%s)", [trigger])
            connection.execute("UPDATE triggers SET due = false WHERE id = %s", [trigger])


globals()[sys.argv[1]]()
