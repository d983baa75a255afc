// A BullMQ processor that sells a ticket while any are left. It needs ioredis.
"use strict";

const { Redis } = require("ioredis");

const redis = new Redis(String(process.env.REDIS_URL));

/** @param {import("bullmq").Job<{ buyer: string, isAtomic: boolean }>} job */
exports.sell = async function sell(job) {
  if (job.data.isAtomic) {
    if (!(await redis.lpop("tickets"))) throw new Error("sold out");
  } else {
    if (!(await redis.llen("tickets"))) throw new Error("sold out");
    await redis.lpop("tickets");
  }
  await redis.rpush("buyers", job.data.buyer);
};

// Stands in for a factory from your tests.
exports.stock = () => redis.rpush("tickets", "A1");
