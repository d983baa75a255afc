"""A Celery task that credits an invoice to its account. It needs celery and psycopg."""

import os

import psycopg
from celery import Celery

app = Celery("billing")


@app.task
def settle(invoice: int, lock: bool) -> None:
    with psycopg.connect(os.environ["DATABASE_URL"]) as db:
        query = "SELECT amount, is_settled FROM invoices WHERE id = %s" + (" FOR UPDATE" if lock else "")
        [(amount, is_settled)] = db.execute(query, [invoice])
        if not is_settled:
            db.execute("INSERT INTO credits (invoice, amount) VALUES (%s, %s)", [invoice, amount])
            db.execute("UPDATE invoices SET is_settled = true WHERE id = %s", [invoice])


def make_invoice() -> dict[str, int]:
    """Stands in for a factory from your tests."""
    with psycopg.connect(os.environ["DATABASE_URL"]) as db:
        [(invoice,)] = db.execute("INSERT INTO invoices (amount) VALUES (40) RETURNING id")
    return {"id": invoice}
