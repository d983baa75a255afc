// Calls a Node.js function for each request of the audit, as `call.rs` describes. It runs as `node -e`.
"use strict";

const { AsyncLocalStorage, createHook } = require("node:async_hooks");

const key = process.env.FENCEPOST_CALL_KEY;
// It has a value while the user's code runs, and in all that this starts.
const userCode = new AsyncLocalStorage();
/** @type {Set<number>} The user's pending timers. Node.js does not list one after `unref()`, although it still fires. */
const timers = new Set();
createHook({
  init: (id, kind) => kind === "Timeout" && userCode.getStore() && timers.add(id),
  destroy: (id) => timers.delete(id),
}).enable();

/** @param {string} target */
async function find(target) {
  const [file, name] = target.split(":");
  const loaded = await import(require("node:url").pathToFileURL(file).href);
  const names = name.split(".");
  // The exports of a CommonJS module are its default export.
  let [owner, found] = [undefined, names[0] in loaded ? loaded : loaded.default];
  for (const part of names) [owner, found] = [found, found?.[part]];
  if (typeof found !== "function") throw new Error(`${file} exports no function ${name}`);
  return found.bind(owner);
}

/**
 * Returns a value as JSON. A result that has none, such as one with a cycle, is no failure of the function.
 * @param {unknown} value
 */
function jsonOf(value) {
  try {
    return JSON.stringify(value ?? null, (_, item) => (typeof item === "bigint" ? String(item) : item));
  } catch {
    return "null";
  }
}

/** @type {import("node:http").RequestListener} */
async function call(request, response) {
  if (request.url !== `/${key}`) return void request.destroy();
  const [target, values] = /** @type {[string, unknown]} */ (await require("node:stream/consumers").json(request));
  let body;
  try {
    const run = async () => (await find(target))(...(Array.isArray(values) ? values : [values]));
    body = jsonOf(await userCode.run(true, run));
  } catch (error) {
    console.error(error);
    response.statusCode = 500;
    body = error instanceof Error ? `${error.constructor.name}: ${error.message}` : `Error: ${error}`;
  }
  // Anything but a socket or a pipe may lead to more work.
  const hasOnlySockets = process.getActiveResourcesInfo().every((kind) => /^(TCP\w+|Pipe)Wrap$/.test(kind));
  response.setHeader("Idle", String(hasOnlySockets && timers.size === 0));
  process.stdout.write("\f\n", () => response.end(body));
}

userCode.run(true, find, String(process.argv.pop())).then(
  () => require("node:http").createServer(call).listen(Number(process.env.PORT), "127.0.0.1"),
  (error) => {
    // The audit quotes the end of the output, where Node.js would have only a stack.
    console.error(error, `\n${String(error).split("\n")[0]}`);
    process.exit(1);
  },
);
