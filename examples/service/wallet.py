"""A wallet service with a login. Two debits with different references can lose an update."""

import json
import os
import secrets
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import psycopg

TABLES = """
CREATE TABLE IF NOT EXISTS wallets (id serial PRIMARY KEY, owner text, token text, balance int NOT NULL DEFAULT 0);
CREATE TABLE IF NOT EXISTS debits (reference text PRIMARY KEY, amount int NOT NULL);
"""
Reply = tuple[int, dict[str, object]]


def log_in(db: psycopg.Connection[Any], owner: str) -> Reply:
    token = secrets.token_urlsafe()
    db.execute("INSERT INTO wallets (owner, token) VALUES (%s, %s)", [owner, token])
    return 200, {"token": token}


def debit(db: psycopg.Connection[Any], token: str, body: dict[str, Any]) -> Reply:
    found = db.execute("SELECT id FROM wallets WHERE token = %s", [token]).fetchone()
    if not found:
        return 401, {"error": "log in first"}
    [(balance,)] = db.execute("SELECT balance FROM wallets WHERE id = %s", found)
    if balance < body["amount"]:
        return 402, {"error": "the balance is too low"}
    if not db.execute("INSERT INTO debits VALUES (%(reference)s, %(amount)s) ON CONFLICT DO NOTHING", body).rowcount:
        return 409, {"error": "this reference has been used"}
    db.execute("UPDATE wallets SET balance = %s WHERE id = %s", [balance - body["amount"], *found])
    return 201, {}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        token = self.headers.get("Authorization", "").removeprefix("Bearer ")
        with psycopg.connect(os.environ["DATABASE_URL"]) as db:
            status, reply = log_in(db, body["user"]) if self.path == "/login" else debit(db, token, body)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(reply).encode())


with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
    connection.execute(TABLES)
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
