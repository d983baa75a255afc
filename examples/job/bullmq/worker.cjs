// Starts the worker in production. The audit imports only the processor, so that nothing polls the queue.
"use strict";

const { Worker } = require("bullmq");
const { sell } = require("./processor.cjs");

new Worker("sales", sell, { connection: { url: process.env.REDIS_URL } });
