// Fencepost adapter for simple-redis-mutex's tryLock(), which returns a fencing token and does not renew by itself.
"use strict";

const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { createClient } = require("redis");
const { tryLock } = require("simple-redis-mutex");

const { version } = require(require.resolve("simple-redis-mutex/package.json"));

class Client {
  /** @param {{endpoints: string[], lock: string, lease_ms: number, retry_ms: number}} setup */
  constructor(setup) {
    this.setup = setup;
    /** @type {any} The library's types describe an older node-redis. */
    this.redis = createClient({ url: setup.endpoints[0] }).on("error", (error) => console.error(error.message));
    // The library subscribes on a duplicate, and cannot close that while the server is down.
    this.connections = [this.redis];
    const duplicate = this.redis.duplicate.bind(this.redis);
    this.redis.duplicate = () => {
      this.connections.push(duplicate());
      return this.connections.at(-1);
    };
  }

  /** @param {number} waitMs */
  async acquire(waitMs) {
    const deadline = performance.now() + waitMs;
    for (;;) {
      const [hasLock, release] = await tryLock(this.redis, this.setup.lock, { timeout: this.setup.lease_ms });
      this.release = release;
      if (hasLock) return { token: release.fencingToken };
      if (performance.now() + this.setup.retry_ms > deadline) return { outcome: "fail" };
      await sleep(this.setup.retry_ms);
    }
  }

  close() {
    this.redis.removeAllListeners("end");
    for (const connection of this.connections) if (connection.isOpen) connection.destroy();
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
        await client.redis.connect();
        Object.assign(response, { protocol: 1, library: `simple-redis-mutex ${version}` });
      } else if (request.op === "acquire") {
        Object.assign(response, await client?.acquire(request.wait_ms));
      } else if (request.op === "release") {
        await client?.release?.();
      }
    } catch (error) {
      Object.assign(response, { outcome: "info", error: String(error) });
    }
    console.log(JSON.stringify(response));
  }
  client?.close();
}

main();
