// Fencepost adapter for the using() of @sesamecare-oss/redlock, which renews and has its own retry interval.
"use strict";

const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const { createInterface } = require("node:readline");
const { ExecutionError, Redlock } = require("@sesamecare-oss/redlock");
const { Redis } = require("ioredis");

const manifest = join(require.resolve("@sesamecare-oss/redlock"), "../../package.json");
const { version } = JSON.parse(readFileSync(manifest, "utf8"));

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
  acquire(waitMs) {
    const { lock, lease_ms: leaseMs } = this.setup;
    const { retryCount, retryDelay, automaticExtensionThreshold } = this.redlock.settings;
    const settings = {
      retryCount: Math.min(retryCount, Math.floor(waitMs / retryDelay)),
      automaticExtensionThreshold: Math.min(automaticExtensionThreshold, leaseMs / 2),
    };
    // The library holds the lock while a routine runs. This one runs until `release`.
    return new Promise((respond, reject) => {
      this.using = this.redlock.using([lock], leaseMs, settings, (signal) => {
        this.signal = signal;
        respond({});
        return new Promise((resolve) => (this.finish = () => resolve(undefined)));
      });
      this.using.catch((error) => (error instanceof ExecutionError ? respond({ outcome: "fail" }) : reject(error)));
    });
  }

  async release() {
    this.signal = undefined;
    this.finish?.();
    await this.using;
  }

  close() {
    this.finish?.();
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
        Object.assign(response, { protocol: 1, library: `@sesamecare-oss/redlock ${version}`, check: true });
      } else if (request.op === "acquire") {
        Object.assign(response, await client?.acquire(request.wait_ms));
      } else if (request.op === "check") {
        response.outcome = client?.signal?.aborted === false ? "ok" : "fail";
      } else if (request.op === "release") {
        await client?.release();
      }
    } catch (error) {
      Object.assign(response, { outcome: "info", error: String(error) });
    }
    console.log(JSON.stringify(response));
  }
  client?.close();
}

main();
