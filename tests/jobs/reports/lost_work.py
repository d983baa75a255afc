"""Broken jobs whose first stale read is not the responsible one. A comment with the job's name marks that."""

import os

import psycopg
import redis

URL = os.environ["DATABASE_URL"]
cache = redis.Redis.from_url(os.environ["REDIS_URL"])


def last_part(_: int) -> None:
    with psycopg.connect(URL) as db:
        claim = db.execute("SELECT id FROM parts WHERE NOT is_done ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED")
        for (part,) in claim.fetchall():
            db.execute("UPDATE parts SET is_done = true WHERE id = %s", [part])
            if not db.execute("SELECT 1 FROM parts WHERE NOT is_done").rowcount:  # last_part
                db.execute("UPDATE marks SET value = 1 WHERE id = 1")


def bookmark(author: int) -> None:
    with psycopg.connect(URL) as db:
        db.execute("INSERT INTO comments (author) VALUES (%s)", [author])
        db.commit()
        [(last,)] = db.execute("SELECT value FROM marks WHERE id = 1 FOR UPDATE")
        fresh = db.execute("SELECT id, author FROM comments WHERE id > %s ORDER BY id", [last])  # bookmark
        for comment, writer in fresh.fetchall():
            db.execute("INSERT INTO indexed VALUES (%s)", [writer])
            db.execute("UPDATE marks SET value = %s WHERE id = 1", [comment])


def view() -> None:
    cache.hincrby("views", "home", 1)


def save_views(_: int) -> None:
    views = cache.hgetall("views")  # save_views
    with psycopg.connect(URL, autocommit=True) as db:
        db.execute("UPDATE marks SET value = value + %s WHERE id = 1", [sum(map(int, views.values()))])
    cache.delete("views")


def copy_once(_: int) -> None:
    with psycopg.connect(URL) as db:
        if db.execute("SELECT count(*) FROM comments").fetchone() == (0,):  # copy_once
            with db.cursor().copy("COPY comments (author) FROM STDIN") as copy:
                copy.write_row([7])


def early_snapshot(author: int) -> None:
    with psycopg.connect(URL) as db:
        db.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        db.execute("SELECT count(*) FROM parts")
        db.execute("SELECT id FROM marks WHERE id = 1 FOR UPDATE")
        if db.execute("SELECT count(*) FROM comments").fetchone() == (0,):  # early_snapshot
            db.execute("INSERT INTO comments (author) VALUES (%s)", [author])


def stale_total(author: int) -> None:
    """Both instances read what they would in a serial run, and the older total is written last."""
    with psycopg.connect(URL, autocommit=True) as db:
        db.execute("INSERT INTO comments (author) VALUES (%s)", [author])
        [(total,)] = db.execute("SELECT count(*) FROM comments")  # stale_total
    cache.set("total", total)


def blind_pair(value: int) -> None:
    """Reads what the other changes, but only the order of its writes does the damage."""
    with psycopg.connect(URL, autocommit=True) as db:
        db.execute("SELECT sum(value) FROM marks")
        db.execute("UPDATE marks SET value = %s WHERE id = 1", [value])
        db.execute("UPDATE marks SET value = %s WHERE id = 2", [value * 10])
