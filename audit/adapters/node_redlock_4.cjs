// Fencepost adapter for version 4 of node-redlock, which does not renew and has its own retry interval.
// It is installed as `redlock4`, so that version 5 can be installed beside it.
"use strict";

const { createInterface } = require("node:readline");
const { Redis } = require("ioredis");
const Redlock = require("redlock4");

const { version } = require(require.resolve("redlock4/package.json"));

class Client {
  /** @param {{endpoints: string[], lock: string, lease_ms: number}} setup */
  constructor(setup) {
    this.setup = setup;
    // The library waits for every server, so each needs a timeout below the lease.
    this.servers = setup.endpoints.map((url) =>
      new Redis(url, { commandTimeout: 500 }).on("error", (error) => console.error(error.message)),
    );
  }

  /** @param {number} waitMs */
  async acquire(waitMs) {
    // The published types describe an older ioredis.
    const redlock = new Redlock(/** @type {any[]} */ (this.servers));
    redlock.retryCount = Math.floor(waitMs / redlock.retryDelay);
    try {
      this.lock = await redlock.lock(this.setup.lock, this.setup.lease_ms);
      return {};
    } catch (error) {
      if (error instanceof Redlock.LockError) return { outcome: "fail" };
      throw error;
    }
  }

  close() {
    for (const server of this.servers) server.disconnect();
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
        Object.assign(response, { protocol: 1, extend: true, library: `node-redlock ${version}` });
      } else if (request.op === "acquire") {
        Object.assign(response, await client?.acquire(request.wait_ms));
      } else if (request.op === "extend" && client) {
        client.lock = await client.lock?.extend(request.lease_ms);
      } else if (request.op === "release") {
        await client?.lock?.unlock();
      }
    } catch (error) {
      Object.assign(response, { outcome: "info", error: String(error) });
    }
    console.log(JSON.stringify(response));
  }
  client?.close();
}

main();
