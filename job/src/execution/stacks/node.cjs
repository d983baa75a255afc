// Reports the stack from which a Node.js process has sent a request, as `stacks.rs` describes. NODE_OPTIONS
// requires it.
//
// No stack is left while the request is held, so this keeps those of the writes that await a response. A driver
// that queues its requests writes from a callback of its own, where the job's code is not on the stack. The answer
// is then the stack at which the job made the first promise that goes on as the response arrives.
"use strict";

const fs = require("node:fs");
const { Socket } = require("node:net");
const { fileURLToPath } = require("node:url");
const { promiseHooks } = require("node:v8");

/** @typedef {{ stack?: string, number: number }} Trace */
/** @type {Map<Socket, Trace[]>} The writes to each socket since it last received data. */
const writes = new Map();
/** @type {WeakMap<object, Trace>} */
const promises = new WeakMap();
/** @type {{ file: string, socket: Socket, lastTrace: number, hasResponse: boolean }[]} */
let questions = [];
let traceCount = 0;

/**
 * @param {Function} hook The function whose callers are wanted.
 * @returns {Trace}
 */
function capture(hook) {
  const [trace, limit] = [{ number: ++traceCount }, Error.stackTraceLimit];
  Error.stackTraceLimit = 100;
  Error.captureStackTrace(trace, hook);
  Error.stackTraceLimit = limit;
  return trace;
}

/**
 * Returns the frames of a trace. They are read from its text, which has any source maps applied.
 * @param {Trace} trace
 * @returns {string[]}
 */
function rowsOf(trace) {
  const frames = String(trace.stack).matchAll(/^ +at (?:async )?(?:(.*?) \()?((?:file:)?\/.*):(\d+):\d+\)?$/gm);
  const rows = [...frames].map(([, name = "", path, line]) => {
    const shortName = name.replace(/^.*\.| \[as .*/g, "");
    return `${path.startsWith("file:") ? fileURLToPath(path) : path}\t${line}\t${shortName}\n`;
  });
  return rows.filter((row) => !row.startsWith(__filename));
}

/** @param {string} row */
const isOwn = (row) => !/\/node_modules\/|^\/usr\/share\/nodejs\//.test(row);

/** @param {object} promise */
function goOn(promise) {
  const trace = promises.get(promise);
  if (!trace || !questions.some((question) => question.hasResponse)) return;
  // A promise that the job constructs itself encloses the request, which can be many lines further down.
  if (/at new Promise .*\n(?!.*(node_modules|node:))/.test(String(trace.stack)) || !rowsOf(trace).some(isOwn)) return;
  const answered = questions.filter((question) => question.hasResponse && trace.number <= question.lastTrace);
  for (const { file } of answered) fs.writeFileSync(file, rowsOf(trace).join(""));
  questions = questions.filter((question) => !answered.includes(question));
}

const { write, push } = Socket.prototype;
Socket.prototype.write = function tracedWrite(/** @type {unknown[]} */ ...values) {
  // The standard output is a socket too, and never answers.
  writes.set(this, [...(writes.get(this) ?? []).slice(-50), capture(tracedWrite)]);
  return Reflect.apply(write, this, values);
};
Socket.prototype.push = function (/** @type {unknown[]} */ ...values) {
  writes.delete(this);
  // A promise that goes on later, or at the end of the stream, has waited for something else.
  for (const question of questions.filter(({ socket }) => socket === this && values[0] !== null)) {
    question.hasResponse = true;
    setTimeout(() => (question.hasResponse = false)).unref();
  }
  return Reflect.apply(push, this, values);
};
promiseHooks?.createHook({
  init: function created(promise) {
    promises.set(promise, capture(created));
  },
  before: goOn,
  settled: goOn,
});

process.on("SIGURG", () => {
  const question = `${process.env.FENCEPOST_STACKS}/${process.pid}.question`;
  if (!fs.existsSync(question)) return;
  const [file, port] = fs.readFileSync(question, "utf8").split("\n");
  const waiting = [...writes].filter(([socket]) => !socket.destroyed && socket.remotePort === Number(port));
  const stacks = waiting.flatMap(([, traces]) => traces.map(rowsOf));
  const lines = new Set(stacks.map((rows) => rows.find(isOwn)));
  // With several requests under way, the held one could be any.
  if (lines.size === 1 && !lines.has(undefined)) fs.writeFileSync(file, stacks[0].join(""));
  else if (lines.size === 1 && waiting.length === 1) {
    questions.push({ file, socket: waiting[0][0], lastTrace: traceCount, hasResponse: false });
  }
  fs.unlinkSync(question);
});
