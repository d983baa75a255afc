//! Real servers on loopback, and the means to watch and disturb their clients.
//!
//! - [`process`] starts children that do not outlive this process, and [`intercept`] watches their system calls.
//! - [`server`] starts Redis, etcd, ZooKeeper, PostgreSQL and MySQL, and injects faults into them.
//! - [`proxy`] partitions and delays connections, [`wire`] decodes them, and [`tap`] records their requests.

#![allow(missing_docs, reason = "only the workspace uses this crate, and the root exports nothing of it")]

pub mod intercept;
pub mod process;
pub mod proxy;
pub mod server;
pub mod tap;
pub mod wire;
