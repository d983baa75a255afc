// Debits through a pool's callbacks, which leave no trace of the caller, beside a promise that sends no request.
"use strict";

const { EventEmitter, once } = require("node:events");
const mysql = require("mysql2");

const pool = mysql.createPool(String(process.env.DATABASE_URL));
const progress = new EventEmitter();
once(progress, "debited").then(() => pool.end());

function debit() {
  pool.query("SELECT balance FROM accounts WHERE id = 1", (_, rows) => {
    const [{ balance }] = /** @type {{ balance: number }[]} */ (/** @type {unknown} */ (rows));
    pool.query("UPDATE accounts SET balance = ? WHERE id = 1", [balance - 10], () => {
      setTimeout(() => progress.emit("debited"), 50);
    });
  });
}

pool.promise().query("SELECT count(*) FROM accounts").then(debit);
