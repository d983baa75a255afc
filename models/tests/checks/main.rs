//! Integration tests of the models. They share one binary, which builds much faster than one per file.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod again;
mod agreed_locks;
mod batch;
mod catalogue;
mod connections;
mod consensus_costs;
mod consensus_family;
mod deployments;
mod dynamodb;
mod endings;
mod etcd;
mod fences;
mod kv;
mod ledger;
mod mysql;
mod patroni;
mod postgres;
mod profiles;
mod proof;
mod raft;
mod redis;
mod redis_clients;
mod redis_cluster;
mod redis_family;
mod redis_managed;
mod redis_node;
mod redlock;
mod restarts;
mod sentinel;
mod shared_data;
mod stalled_disk;
mod storage;
mod support;
mod swarm;
mod tick;
mod turn;
mod zookeeper;
