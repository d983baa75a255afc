// Fencepost adapter for redis-lock, which does not renew. It needs version 4 of node-redis, installed as `redis4`.
"use strict";

const { createInterface } = require("node:readline");
const { createClient } = require("redis4");

/**
 * The package has no types.
 * @type {(client: object, retryMs: number) => (name: string, leaseMs: number) => Promise<() => Promise<unknown>>}
 */
const redisLock = require(require.resolve("redis-lock"));
const { version } = require(require.resolve("redis-lock/package.json"));

class Client {
  /** @param {{endpoints: string[], lock: string, lease_ms: number, retry_ms: number}} setup */
  constructor(setup) {
    this.setup = setup;
    this.redis = createClient({ url: setup.endpoints[0] }).on("error", (error) => console.error(error.message));
  }

  /**
   * The library retries forever. To end its loop between two attempts, the first SET after the deadline is not sent
   * and never completes.
   * @param {number} waitMs
   */
  acquire(waitMs) {
    const deadline = performance.now() + waitMs;
    return new Promise((respond, reject) => {
      let attempts = 0;
      /** @type {object} */
      let refusal = { outcome: "fail" };
      /** @param {[string, number, {PX: number, NX: true}]} parameters */
      const set = (...parameters) => {
        if (attempts++ > 0 && performance.now() > deadline) return new Promise(() => respond(refusal));
        const reply = this.redis.set(...parameters);
        reply.catch((error) => (refusal = { outcome: "info", error: String(error) }));
        return reply;
      };
      const lock = redisLock({ v4: true, set, del: this.redis.del.bind(this.redis) }, this.setup.retry_ms);
      lock(this.setup.lock, this.setup.lease_ms).then((done) => {
        this.done = done;
        respond({});
      }, reject);
    });
  }

  async close() {
    if (this.redis.isOpen) await this.redis.disconnect();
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
        await client?.close();
        client = new Client(request);
        await client.redis.connect();
        Object.assign(response, { protocol: 1, library: `redis-lock ${version}` });
      } else if (request.op === "acquire") {
        Object.assign(response, await client?.acquire(request.wait_ms));
      } else if (request.op === "release") {
        await client?.done?.();
      }
    } catch (error) {
      Object.assign(response, { outcome: "info", error: String(error) });
    }
    console.log(JSON.stringify(response));
  }
  await client?.close();
}

main();
