// Fencepost adapter for node-redlock's acquire(), which does not renew and has its own retry interval.
"use strict";

const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { createInterface } = require("node:readline");
const { Redis } = require("ioredis");
const { default: Redlock, ExecutionError } = require("redlock");

// The package does not export its manifest.
const { version } = JSON.parse(readFileSync(join(require.resolve("redlock"), "../../../package.json"), "utf8"));

class Client {
  /** @param {{endpoints: string[], lock: string, lease_ms: number}} setup */
  constructor(setup) {
    this.setup = setup;
    this.servers = setup.endpoints.map((url) =>
      new Redis(url, { commandTimeout: 500 }).on("error", (error) => console.error(error.message)),
    );
    this.redlock = new Redlock(this.servers);
  }

  /** @param {number} waitMs */
  async acquire(waitMs) {
    const deadline = performance.now() + waitMs;
    const { settings } = this.redlock;
    for (let leftMs = waitMs; leftMs > 0; leftMs = deadline - performance.now()) {
      const retryCount = Math.min(settings.retryCount, Math.ceil(leftMs / settings.retryDelay));
      try {
        this.lock = await this.redlock.acquire([this.setup.lock], this.setup.lease_ms, { retryCount });
        return "ok";
      } catch (error) {
        if (!(error instanceof ExecutionError)) throw error;
      }
    }
    return "fail";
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
        Object.assign(response, { protocol: 1, extend: true, library: `node-redlock ${version.replace(/^v/, "")}` });
      } else if (request.op === "acquire") {
        Object.assign(response, { outcome: await client?.acquire(request.wait_ms) });
      } else if (request.op === "extend" && client) {
        client.lock = await client.lock?.extend(request.lease_ms);
      } else if (request.op === "release") {
        await client?.lock?.release();
      }
    } catch (error) {
      if (!(error instanceof ExecutionError)) throw error;
      Object.assign(response, { outcome: "info", error: error.message });
    }
    console.log(JSON.stringify(response));
  }
  client?.close();
}

main();
