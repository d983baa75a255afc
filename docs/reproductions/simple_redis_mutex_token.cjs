// simple-redis-mutex: an expired holder gets a higher fencing token than the current one. Exits with 0 only if so.
// Usage: npm install simple-redis-mutex redis; node simple_redis_mutex_token.cjs REDIS_PORT
"use strict";

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { createClient } = require("redis");
const { lock } = require("simple-redis-mutex");
const { slowLink } = require("./slow_link.cjs");

/**
 * @param {string} url
 * @returns {Promise<any>} The library's types describe an older node-redis.
 */
const connect = (url) => createClient({ url }).connect();

async function main() {
  const port = Number(process.argv[2]);
  const name = randomUUID();
  const link = await slowLink(port, "INCR");

  const acquiring = lock(await connect(link.url), name, { timeout: 1000 });
  const deliver = await link.delayed;
  console.log("A takes the lock, but the network delays its request for a token");

  const b = await lock(await connect(`redis://127.0.0.1:${port}`), name, { timeout: 60_000, pollingInterval: 100 });
  console.log(`A's lease expires, and B acquires the lock for 60 s with token ${b.fencingToken}`);

  deliver();
  const a = await acquiring;
  assert.ok(a.fencingToken > b.fencingToken, "the current holder has the higher token");
  console.log(`A's lock() returns token ${a.fencingToken}, so a fence would accept A and reject B`);
  process.exit(0);
}

main();
