// Fencepost adapter for redis-semaphore's Mutex, which renews in the background.
"use strict";

const { createInterface } = require("node:readline");
const { Redis } = require("ioredis");
const { Mutex } = require("redis-semaphore");

const { version } = require(require.resolve("redis-semaphore/package.json"));

// The library does not catch the driver's errors in a renewal, which would end the process.
process.on("unhandledRejection", (error) => console.error(String(error)));

class Client {
  /** @param {{endpoints: string[], lock: string, lease_ms: number, retry_ms: number}} setup */
  constructor(setup) {
    this.setup = setup;
    this.redis = new Redis(setup.endpoints[0]).on("error", (error) => console.error(error.message));
  }

  /** @param {number} waitMs */
  async acquire(waitMs) {
    this.mutex = new Mutex(this.redis, this.setup.lock, {
      lockTimeout: this.setup.lease_ms,
      // A timeout of 1 ms can pass before the first attempt.
      acquireTimeout: Math.max(waitMs, this.setup.retry_ms),
      retryInterval: this.setup.retry_ms,
      onLockLost: (error) => console.error(error.message),
    });
    return { outcome: (await this.mutex.tryAcquire()) ? "ok" : "fail" };
  }

  close() {
    this.mutex?.stopRefresh();
    this.redis.disconnect();
  }
}

async function main() {
  /** @type {Client | undefined} */
  let client;
  for await (const line of createInterface({ input: process.stdin })) {
    const request = JSON.parse(line);
    const response = { id: request.id, outcome: "ok" };
    try {
      if (request.op === "setup") {
        client?.close();
        client = new Client(request);
        Object.assign(response, { protocol: 1, library: `redis-semaphore ${version}`, check: true });
      } else if (request.op === "acquire") {
        Object.assign(response, await client?.acquire(request.wait_ms));
      } else if (request.op === "check") {
        response.outcome = client?.mutex?.isAcquired ? "ok" : "fail";
      } else if (request.op === "release") {
        await client?.mutex?.release();
      }
    } catch (error) {
      Object.assign(response, { outcome: "info", error: String(error) });
    }
    console.log(JSON.stringify(response));
  }
  client?.close();
}

main();
