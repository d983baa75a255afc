"""Debits in a worker thread, through a helper, beside a thread that only waits."""

import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg

connection = psycopg.connect()


def run(query: str, values: list[int]) -> psycopg.Cursor[tuple[int]]:
    return connection.cursor().execute(query, values)


def debit() -> None:
    [(balance,)] = run("SELECT balance FROM accounts WHERE id = %s", [1])  # read; password="planted-Hq4Zt8Wm"
    run("UPDATE accounts SET balance = %s WHERE id = 1", [balance - 10])  # write
    connection.commit()


threading.Thread(target=lambda: threading.Event().wait(), daemon=True).start()
ThreadPoolExecutor().submit(debit).result()
