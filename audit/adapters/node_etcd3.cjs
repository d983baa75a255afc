// Fencepost adapter for the lock().do() of etcd3 for Node.js, which makes one attempt per call and renews its lease.
"use strict";

const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { Etcd3, EtcdLockFailedError } = require("etcd3");

const { version } = require(require.resolve("etcd3/package.json"));

// With the default election timeout, etcd raises a shorter TTL to this.
const MIN_TTL_SECONDS = 2;

class Client {
  /** @param {{endpoints: string[], lock: string, lease_ms: number, retry_ms: number}} setup */
  constructor(setup) {
    this.setup = setup;
    this.ttl = Math.max(MIN_TTL_SECONDS, Math.ceil(setup.lease_ms / 1000));
    this.etcd = new Etcd3({
      hosts: setup.endpoints,
      // HTTP_PROXY would redirect the connection to another server.
      grpcOptions: { "grpc.enable_http_proxy": 0 },
      // By default a request has no timeout.
      defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + 3000 }),
    });
  }

  /** The library holds the lock while a function runs. This one runs until `release`. */
  attempt() {
    return new Promise((respond, reject) => {
      const lock = this.etcd.lock(this.setup.lock).ttl(this.ttl);
      this.doing = lock.do(() => {
        respond(true);
        return new Promise((resolve) => (this.finish = () => resolve(undefined)));
      });
      this.doing.catch((error) => (error instanceof EtcdLockFailedError ? respond(false) : reject(error)));
    });
  }

  /** @param {number} waitMs */
  async acquire(waitMs) {
    const deadline = performance.now() + waitMs;
    while (!(await this.attempt())) {
      if (performance.now() + this.setup.retry_ms > deadline) return { outcome: "fail" };
      await sleep(this.setup.retry_ms);
    }
    return { lease_ms: this.ttl * 1000 };
  }

  async release() {
    this.finish?.();
    await this.doing;
  }

  close() {
    this.finish?.();
    this.etcd.close();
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
        Object.assign(response, { protocol: 1, library: `etcd3 ${version}` });
      } else if (request.op === "acquire") {
        Object.assign(response, await client?.acquire(request.wait_ms));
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
