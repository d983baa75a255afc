// A TCP proxy to a Redis server on loopback, which delays one request.
"use strict";

const { once } = require("node:events");
const { connect, createServer } = require("node:net");

/**
 * Forwards everything, except that the first request with this command waits until `deliver` is called.
 * @param {number} port
 * @param {string} command
 */
async function slowLink(port, command) {
  /** @type {(deliver: () => void) => void} */
  let onDelay;
  /** @type {Promise<() => void>} Resolves to `deliver` when the request has reached the proxy. */
  const delayed = new Promise((resolve) => (onDelay = resolve));
  let hasDelayed = false;
  const proxy = createServer(async (client) => {
    const server = connect(port, "127.0.0.1");
    server.pipe(client);
    for await (const data of client) {
      if (!hasDelayed && data.toString().toUpperCase().includes(`\r\n${command}\r\n`)) {
        hasDelayed = true;
        await new Promise((deliver) => onDelay(() => deliver(undefined)));
      }
      server.write(data);
    }
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const address = /** @type {import("node:net").AddressInfo} */ (proxy.address());
  return { url: `redis://127.0.0.1:${address.port}`, delayed };
}

module.exports = { slowLink };
