// Debits on MySQL with prepared statements, which the driver sends from a callback of its own.
"use strict";

const mysql = require("mysql2/promise");

async function debit() {
  const pool = mysql.createPool(String(process.env.DATABASE_URL));
  const connection = await pool.getConnection();
  await connection.beginTransaction();
  const [rows] = await connection.execute("SELECT id, balance FROM accounts WHERE id = ?", [1]); // read
  const [{ balance }] = /** @type {{ balance: number }[]} */ (/** @type {unknown} */ (rows));
  await connection.execute("UPDATE accounts SET balance = ? WHERE id = 1", [balance - 10]); // write
  await connection.commit();
  connection.release();
  await pool.end();
}

debit();
