// redis-lock: a delayed release deletes the next holder's lock. Exits with 0 only if that happens.
// Usage: npm install redis-lock redis4@npm:redis@4; node redis_lock_release.cjs REDIS_PORT
"use strict";

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { createClient } = require("redis4");
const { slowLink } = require("./slow_link.cjs");

const redisLock = require(require.resolve("redis-lock"));

async function main() {
  const port = Number(process.argv[2]);
  const name = randomUUID();
  const link = await slowLink(port, "DEL");
  const slow = await createClient({ url: link.url }).connect();
  const direct = await createClient({ url: `redis://127.0.0.1:${port}` }).connect();

  const releaseA = await redisLock(slow)(name, 1000);
  const released = releaseA();
  const deliver = await link.delayed;
  console.log("A releases within its lease, but the network delays the request");

  await redisLock(direct)(name, 60_000);
  assert.ok((await direct.pTTL(`lock.${name}`)) > 30_000);
  console.log("A's lease expires, and B acquires the lock for 60 s");

  deliver();
  await released;
  assert.equal(await direct.exists(`lock.${name}`), 0, "B's lock has survived");
  await redisLock(direct)(name, 60_000);
  console.log("A's request deletes B's lock, and C acquires it while B still holds it");
  process.exit(0);
}

main();
