//! The decoding of etcd's two protocols, and the keys that are read from a real cluster.

use std::process::Command;
use std::time::Duration;

use super::*;
use crate::process::eventually;
use crate::server::{Cluster, Config, Kind};
use crate::wire::capture::{Chunk, chunks, transcript};

fn lines(chunks: &[Chunk]) -> Vec<String> {
    transcript(&Etcd::new([].into_iter(), None), chunks)
}

#[test]
fn the_calls_and_streams_of_a_contended_mutex_are_paired() {
    let expected = [
        "Immediate: LeaseGrant TTL 2 s -> lease 3afda2b199057208, TTL 2 s",
        "Immediate: LeaseKeepAlive 3afda2b199057208 -> lease 3afda2b199057208, TTL 2 s",
        "Immediate: Txn compare, then Put job/3afda2b199057208 -> succeeded",
        "Immediate: Range job/ -> 2 found",
        "MayBlock: Watch job/3afda2b199057205 -> OK",
        "Immediate: Range job/ -> 1 found",
        "Chatter: Watch cancel -> error: cancelled by the client",
        "Immediate: DeleteRange job/3afda2b199057208 -> 1 deleted",
    ];
    assert_eq!(lines(&chunks(include_str!("lock.capture"))), expected);
}

#[test]
fn trailers_end_a_call_that_has_no_response_message() {
    let expected = ["Immediate: Put job -> error: etcdserver: requested lease not found"];
    assert_eq!(lines(&chunks(include_str!("error.capture"))), expected);
}

#[test]
fn the_gateways_calls_have_the_names_of_the_grpc_methods() {
    let expected = [
        "Chatter: /version -> OK",
        "Immediate: LeaseGrant TTL 5 s -> lease 1f, TTL 5 s",
        "Immediate: Txn compare, then Put job -> succeeded",
        "Immediate: Txn compare, then Put job -> comparison failed",
        "Immediate: LeaseKeepAlive 1f -> lease 1f, TTL 5 s",
        "Immediate: DeleteRange job -> 1 deleted",
        "Immediate: LeaseRevoke 20 -> error: etcdserver: requested lease not found",
        "MayBlock: Lock job -> job/1f",
        "MayBlock: Watch job -> OK",
    ];
    assert_eq!(lines(&chunks(include_str!("gateway.capture"))), expected);
}

fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
    [&[0, 0, payload.len() as u8, kind, flags, 0, 0, 0, 1], payload].concat()
}

/// Returns a call of `Lock` whose frames have padding, a priority and a continuation, and divide the message.
fn unusual_call() -> Vec<u8> {
    let headers = [frame(1, 0x28, b"\x01\0\0\0\0\0\x04\x05/L\0"), frame(9, 0x4, b"ock")];
    let data = [frame(0, 0x8, b"\x02\0\0\0\0\x05\x0a\0\0"), frame(0, 0x1, b"\x03job")];
    [grpc::PREFACE, &headers.concat(), &data.concat()].concat()
}

#[test]
fn a_call_that_either_side_cancels_gets_a_response() {
    let (reset, ping) = (frame(3, 0, &[0, 0, 0, 8]), frame(6, 0, &[0; 8]));
    let by_client = [(true, unusual_call()), (true, reset.clone()), (false, ping)];
    assert_eq!(lines(&by_client), ["MayBlock: Lock job -> error: cancelled by the client"]);
    let by_server = [(true, unusual_call()), (false, reset)];
    assert_eq!(lines(&by_server), ["MayBlock: Lock job -> error: cancelled by the server"]);
}

#[test]
fn nothing_is_decoded_after_malformed_bytes() {
    let frames = unusual_call()[grpc::PREFACE.len()..].to_vec();
    let after = |block: &[u8]| {
        // The reset frees the stream's number for the call.
        let opening = [grpc::PREFACE, &frame(1, 0x4, block), &frame(3, 0, &[0, 0, 0, 8])].concat();
        lines(&[(true, opening), (true, frames.clone())])
    };
    // The second block raises the size of the table above its default.
    for block in [&b"\x83"[..], b"\x3f\xe1\xff\x03\x83"] {
        assert_eq!(after(block), ["MayBlock: Lock job -> "], "{block:?}");
    }
    for block in
        [&b"\x80"[..], b"\xbe", b"\x04", b"\x04\x05/", b"\x04\x81\xff", b"\x3f", b"\xff\xff\xff\xff\xff\xff"]
    {
        assert_eq!(after(block), [""; 0], "{block:?}");
    }
    let put = (true, b"POST /v3/kv/put HTTP/1.1\r\nContent-Length: 14\r\n\r\n{\"key\":\"am9i\"}".to_vec());
    assert_eq!(lines(std::slice::from_ref(&put)), ["Immediate: Put job -> "]);
    assert_eq!(lines(&[(true, b"\x16\x03\x01".to_vec()), put]), [""; 0]);
}

#[test]
#[ignore = "needs etcd and etcdctl: .ci/full runs it"]
fn real_etcd_shows_the_keys_that_another_member_has_written() {
    let cluster = Cluster::start(&Config::new(Kind::Etcd, 1)).unwrap();
    let endpoints = cluster.endpoints(0);
    let run = |line: &str| {
        let mut etcdctl = Command::new("etcdctl");
        etcdctl.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        let output = etcdctl.args(["--endpoints", &endpoints[2]]).args(line.split(' ')).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let wire =
        Etcd::new(endpoints.iter().map(|url| url.rsplit(':').next().unwrap().parse().unwrap()), Some("job"));
    assert_eq!(wire.read(0), Some(Snapshot::new()));
    let lease = run("lease grant 600").split(' ').nth(1).unwrap().trim_start_matches('0').to_owned();
    for line in ["put job/a 1", "put other 1", "put job/a 2", &format!("put job/b me --lease={lease}")] {
        run(line);
    }
    let state = wire.read(0).unwrap();
    assert_eq!(state.keys().collect::<Vec<_>>(), ["job/a", "job/b"]);
    assert_eq!(state["job/a"].value, r#""2", created at revision 2, modified at 4"#);
    assert_eq!(state["job/b"].value, format!(r#""me", created at revision 5, modified at 5, lease {lease}"#));
    assert_eq!(state["job/a"].remaining, None);
    assert!(
        (Duration::from_secs(400)..Duration::from_secs(600)).contains(&state["job/b"].remaining.unwrap())
    );
    cluster.kill(0);
    assert_eq!(wire.read(0), None);
    cluster.restart(0).unwrap();
    eventually("a read after the restart", || wire.read(0).is_some_and(|state| state.len() == 2));
    wire.remove(0, "job/a");
    assert_eq!(Vec::from_iter(wire.read(0).unwrap().into_keys()), ["job/b"]);
}
