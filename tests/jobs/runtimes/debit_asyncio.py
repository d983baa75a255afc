"""Debits in a task, with a driver that prepares its queries and waits for the server to close the connection."""

import asyncio

import asyncpg  # type: ignore[import-untyped, import-not-found, unused-ignore]


async def debit() -> None:
    connection = await asyncpg.connect()
    async with connection.transaction():
        balance = await connection.fetchval("SELECT sum(balance) FROM accounts WHERE id = $1", 1)  # read
        await connection.execute("UPDATE accounts SET balance = $1 WHERE id = 1", balance - 10)  # write
    await connection.close()


async def main() -> None:
    await asyncio.gather(debit(), asyncio.sleep(0))


asyncio.run(main())
