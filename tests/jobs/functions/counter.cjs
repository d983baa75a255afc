// Functions that add to a counter in Redis. Those that call `add` lose an update.
"use strict";

const { Redis } = require("ioredis");

const redis = new Redis(String(process.env.REDIS_URL));

async function add() {
  await redis.set("total", Number(await redis.get("total")) + 1);
}

module.exports = {
  nested: { add },
  addLater: () => void setTimeout(add, 800),
  addAfterUnref: () => redis.incr("calls").then(() => void setTimeout(add, 1500).unref()),
  incrementAndExit: () => redis.incr("total").then(() => process.exit(0)),
};
