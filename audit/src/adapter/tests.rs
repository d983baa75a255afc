//! The protocol, with shell scripts as adapters.

use std::time::Duration;
use std::{fs, thread};

use crate::adapter::{Adapter, Event, Launch, Operation, RequestOutcome, Setup};

pub(crate) const READY: &str = r#"read -r _; echo '{"id":1,"outcome":"ok","protocol":1}'"#;

pub(crate) fn setup() -> Setup {
    let (lease, retry) = (Duration::from_secs(120), Duration::from_millis(50));
    Setup { server: None, endpoints: Vec::new(), client: 0, lock: "lock".to_owned(), lease, retry }
}

pub(crate) fn spawn(script: &str) -> Adapter {
    Adapter::spawn(&Launch::Shell(script.to_owned())).unwrap()
}

#[test]
fn responses_carry_their_fields() {
    let adapter = spawn(
        r#"read -r _; echo '{"id":1,"outcome":"ok","protocol":1,"library":"mine 1.0","check":true}'
        read -r _; echo '{"id":2,"outcome":"ok","token":7,"lease_ms":2000}'
        read -r _; echo '{"id":3,"outcome":"fail","error":null}'
        read -r _; echo '{"id":4,"outcome":"info","error":"timeout"}'; read -r _"#,
    );
    let ready = adapter.setup(&setup()).unwrap();
    assert_eq!((ready.library.as_deref(), ready.can_check), (Some("mine 1.0"), true));
    let RequestOutcome::Ok(grant) = adapter.acquire(Duration::ZERO).unwrap() else { panic!("no grant") };
    assert_eq!((grant.token, grant.lease), (Some(7), Some(Duration::from_secs(2))));
    assert_eq!(adapter.check().unwrap(), RequestOutcome::Fail(String::new()));
    assert_eq!(adapter.release().unwrap(), RequestOutcome::Info("timeout".to_owned()));
}

#[test]
fn a_broken_adapter_gives_a_short_error_with_its_stderr() {
    for (script, expected) in [
        ("exit 3", "exited (exit status: 3) before it responded to `setup`"),
        ("sleep 60 & exit 3", "exited (exit status: 3)"),
        ("exec >&-", "closed stdout"),
        ("yes hello", "logs belong on stderr\n  > hello"),
        (r"printf '\377\033[2J\n'", "expected a JSON object"),
        ("cat /dev/zero", "flooded stdout"),
        ("yes clue >&2", "flooded stderr"),
        (r#"echo '{"id":9,"outcome":"ok"}'"#, "expected id 1, found 9"),
        (r#"echo '{"event":"elected"}'"#, "an event must be"),
        (r#"yes '{"event":"started"}'"#, "once for each change"),
        (r#"echo '{"id":1}'"#, "missing field `outcome`"),
        (r#"echo '{"id":1,"outcome":"yes"}'"#, "the outcome must be"),
        (r#"echo '{"id":1,"outcome":"ok","tokn":1}'"#, "unknown field `tokn`"),
        (r#"echo '{"id":1,"outcome":"ok","protocol":2}'"#, "with \"protocol\": 1"),
        (r#"echo '{"id":1,"outcome":"fail","error":"no table"}'"#, "failed in `setup`: no table"),
    ] {
        let error =
            spawn(&format!("echo clue >&2; {script}; sleep 60")).setup(&setup()).unwrap_err().to_string();
        assert!(error.contains(expected) && error.contains("\n  | clue"), "{error}");
        assert!(error.len() < 1000 && !error.contains('\x1b'), "{error}");
    }
}

#[test]
fn responses_reach_their_threads_in_any_order_and_around_events() {
    let adapter = spawn(
        r#"respond() {
            id=${1#*'"id":'} thread=${1#*'"thread":'}
            echo '{"outcome":"ok","id":'"${id%%[!0-9]*}"',"token":'"${thread%%[!0-9]*}"'}'
        }
        read -r first; read -r second; respond "$second"; echo '{"event":"started"}'; respond "$first"; read -r _"#,
    );
    let token = |thread| adapter.perform(Operation::Check, thread, None).unwrap().map(|grant| grant.token);
    let tokens = thread::scope(|scope| {
        [1, 2].map(|thread| scope.spawn(move || token(thread))).map(|request| request.join().unwrap())
    });
    assert_eq!(tokens, [1, 2].map(|token| RequestOutcome::Ok(Some(token))));
    assert!(matches!(adapter.take_events()[..], [(_, Event::Started)]));
}

#[test]
fn a_kill_ends_a_pending_request() {
    let adapter = spawn("sleep 60");
    adapter.pause();
    thread::scope(|scope| {
        let request = scope.spawn(|| adapter.acquire(Duration::from_secs(60)));
        adapter.kill();
        assert!(request.join().unwrap().unwrap_err().to_string().contains("SIGKILL"));
    });
}

#[test]
#[ignore = "needs Python: .ci/full runs it"]
fn real_sqlite_example_in_the_manual_is_a_lock() {
    let manual = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/adapters.md")).unwrap();
    let source = manual.split("```").find_map(|block| block.strip_prefix("python")).unwrap();
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("adapter.py"), source).unwrap();
    let command = format!("cd '{}' && python3 adapter.py locks.db", directory.path().display());
    let [first, second] = [spawn(&command), spawn(&command)];
    let token = |adapter: &Adapter| match adapter.acquire(Duration::from_secs(1)).unwrap() {
        RequestOutcome::Ok(grant) => grant.token,
        _ => None,
    };
    first.setup(&setup()).unwrap();
    second.setup(&setup()).unwrap();
    assert_eq!((token(&first), token(&second)), (Some(1), None));
    assert_eq!(first.release().unwrap(), RequestOutcome::Ok(()));
    assert_eq!(token(&second), Some(2));
}
