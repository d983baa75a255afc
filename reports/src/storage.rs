//! The storage systems that hold protected data, and the fences that each can implement.

use std::str::FromStr;

use fencepost_checker::history::FenceMode;
use fencepost_input::nearest::{after_colon, did_you_mean};

/// The system that holds the data which a lock protects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// PostgreSQL.
    Postgres,
    /// MySQL with InnoDB.
    Mysql,
    /// Redis or Valkey.
    Redis,
    /// Amazon DynamoDB.
    Dynamodb,
    /// Amazon S3.
    S3,
    /// An HTTP API that another party operates.
    Http,
}

impl Storage {
    /// Every storage system.
    pub const ALL: &[Storage] =
        &[Storage::Postgres, Storage::Mysql, Storage::Redis, Storage::Dynamodb, Storage::S3, Storage::Http];

    /// Returns the value of `--storage`.
    pub fn name(self) -> &'static str {
        ["postgres", "mysql", "redis", "dynamodb", "s3", "http"][self as usize]
    }

    /// Returns the name in prose.
    pub fn title(self) -> &'static str {
        ["PostgreSQL", "MySQL", "Redis", "DynamoDB", "S3", "an HTTP API"][self as usize]
    }

    /// Returns the workload to assume, or `None` for the usual one. An API is called, not read and rewritten.
    pub fn default_workload(self) -> Option<&'static str> {
        (self == Storage::Http).then_some("invoice")
    }

    /// Returns the sound fences that an application can add without changing the storage system.
    pub fn fences(self) -> &'static [FenceMode] {
        match self {
            // The application cannot make these two compare a fencing token.
            Storage::S3 => &[FenceMode::Version, FenceMode::Idempotency],
            Storage::Http => &[FenceMode::Idempotency],
            _ => &[FenceMode::Token, FenceMode::Version, FenceMode::Idempotency],
        }
    }
}

impl FromStr for Storage {
    type Err = String;

    fn from_str(text: &str) -> Result<Storage, String> {
        let names = || Storage::ALL.iter().map(|storage| storage.name());
        let name = match &*text.to_ascii_lowercase() {
            "postgresql" => "postgres".to_owned(),
            "valkey" => "redis".to_owned(),
            other => other.to_owned(),
        };
        Storage::ALL.iter().copied().find(|storage| storage.name() == name).ok_or_else(|| {
            let nearest = after_colon(&did_you_mean(&name, names()));
            format!(
                "there is no storage `{text}`{nearest}\navailable: {}",
                Vec::from_iter(names()).join(", ")
            )
        })
    }
}
