//! The addresses that `audit --job` lets a job reach. Every other server is one that the test has started on loopback.

use std::fs;
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::os::unix::net::{UnixDatagram, UnixListener};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use serde_json::json;

use super::verdicts::audit;
use crate::support::sandbox::{Sandbox, assert_says, eventually};
use crate::support::schema::{assert_described, published};

/// The user and group ID of `nobody`.
const NOBODY: u32 = 65534;

/// A server that only counts its connections, which is stricter than comparing the data of a real one.
struct Bystander {
    listener: TcpListener,
    port: u16,
}

impl Bystander {
    fn new() -> Bystander {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        Bystander { port: listener.local_addr().unwrap().port(), listener }
    }

    fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns the number of connections since the last call.
    fn connections(&self) -> usize {
        self.listener.incoming().map_while(Result::ok).count()
    }
}

fn sandbox(name: &str) -> Sandbox {
    let sandbox = Sandbox::new(&format!("addresses-{name}"));
    // The search for `.env` files ends at the root of a repository.
    fs::create_dir(sandbox.path(".git")).unwrap();
    fs::write(sandbox.path("sockets.py"), include_str!("../../jobs/sockets.py")).unwrap();
    sandbox
}

/// Runs a command through a script of `tests/jobs`, with only its own variables so that the user's settings do not count.
fn through(script: &str, command: &Command) -> Command {
    let mut wrapper = Command::new("python3");
    wrapper.arg(format!("{}/tests/jobs/{script}.py", env!("CARGO_MANIFEST_DIR")));
    wrapper
        .arg(command.get_program())
        .args(command.get_args())
        .current_dir(command.get_current_dir().unwrap());
    wrapper.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    wrapper.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    wrapper
}

/// Makes a command run without privileges, from a copy of the program that any user can reach.
pub(super) fn unprivileged(sandbox: &Sandbox, command: &Command) -> Command {
    let copy = sandbox.path("fencepost");
    if !copy.exists() {
        assert!(Command::new("cp").arg(command.get_program()).arg(&copy).status().unwrap().success());
    }
    let mut dropped = Command::new(&copy);
    dropped.args(command.get_args()).current_dir(&sandbox.0).env("TMPDIR", sandbox.path("tmp"));
    if copy.metadata().unwrap().uid() == 0 {
        dropped.uid(NOBODY).gid(NOBODY);
    }
    dropped
}

/// Makes a command run without `CAP_SYS_PTRACE`, which only root has.
fn without_ptrace(sandbox: &Sandbox, command: &Command) -> Command {
    let mut dropped = Command::new("setpriv");
    if sandbox.0.metadata().unwrap().uid() == 0 {
        dropped.args(["--bounding-set=-sys_ptrace", "--inh-caps=-sys_ptrace"]);
    }
    dropped.arg(command.get_program()).args(command.get_args());
    dropped.current_dir(&sandbox.0).env("TMPDIR", sandbox.path("tmp"));
    dropped
}

#[test]
#[ignore = "needs seccomp, Python, Node.js and a static C library: .ci/run runs it"]
fn real_job_does_no_harm_to_a_database_in_any_language_for_any_user() {
    let (sandbox, other) = (sandbox("languages"), Bystander::new());
    let port = other.port;
    fs::write(sandbox.path(".env"), format!("LEDGER_URL=postgres://app:Zq7x9Lm2@localhost:{port}/app\n"))
        .unwrap();
    let source = format!(
        "#include <arpa/inet.h>\n\
         int main(void) {{\n\
             struct sockaddr_in to = {{AF_INET, htons({port}), {{htonl(INADDR_LOOPBACK)}}}};\n\
             connect(socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *) &to, sizeof to);\n\
         }}\n"
    );
    fs::write(sandbox.path("static.c"), source).unwrap();
    let mut compiler = Command::new("cc");
    assert!(
        compiler
            .args(["-static", "static.c", "-o", "static"])
            .current_dir(&sandbox.0)
            .status()
            .unwrap()
            .success()
    );

    let node = format!("node -e 'require(\"net\").connect({port}, \"127.0.0.1\").on(\"error\", () => {{}})'");
    let address = other.address();
    for (job, arguments, actor) in [
        ("python3 sockets.py configured LEDGER_URL", &[][..], "The job"),
        (&node, &[], "The job"),
        ("./static", &[], "The job"),
        ("(setsid ./static &); sleep 30", &[], "The job"),
        ("./static; sleep 30", &["--request", "POST /"], "The job"),
        ("./static", &["--allow-address", &address], "The job"),
        ("true", &["--setup", "./static"], "The --setup command"),
    ] {
        let mut command = audit(&sandbox, job, "");
        command.args(arguments);
        for command in [unprivileged(&sandbox, &command), command] {
            let ran = sandbox.run(command, 5);
            let problem =
                format!("{actor} tried to connect to a PostgreSQL server that the audit did not start");
            assert_says(&ran.stdout, &[&problem, &format!(":{port} (named by LEDGER_URL in .env)")]);
            assert!(!ran.stdout.contains("Zq7x9Lm2"), "{}", ran.stdout);
            assert_eq!(other.connections(), 0, "{job}");
        }
    }
    assert!(Command::new(sandbox.path("static")).status().unwrap().success());
    assert_eq!(other.connections(), 1, "without the audit, the job reaches the server");
}

#[test]
#[ignore = "needs seccomp, Python and Redis: .ci/full runs it"]
fn real_jobs_are_kept_from_a_database_however_it_is_recognised() {
    let (sandbox, other) = (sandbox("recognition"), Bystander::new());
    let mut command = audit(&sandbox, &format!("python3 sockets.py tolerant {}", other.port), "");
    command.envs([("LEDGER_DB_HOST", "localhost"), ("LEDGER_DB_PORT", &other.port.to_string())]);
    assert_says(
        &sandbox.run(command, 5).stdout,
        &["a database server", "LEDGER_DB_HOST in your environment"],
    );

    fs::write(sandbox.path(".env"), format!("REDIS_URL=redis://{}\n", other.address())).unwrap();
    let ran = sandbox.run(audit(&sandbox, "python3 sockets.py configured REDIS_URL", ""), 5);
    assert!(!ran.stdout.contains("REDIS_HOST"), "{}", ran.stdout);
    assert_says(&ran.stdout, &["a Redis server", "Check that .env does not override the environment"]);
    let launched = "env -i PATH=\"$PATH\" python3 sockets.py configured REDIS_URL";
    let ran = sandbox.run(audit(&sandbox, launched, ""), 5);
    assert_says(&ran.stdout, &["The audit sets REDIS_URL, but python3 was started without it"]);
    assert!(!ran.stdout.contains("override"), "{}", ran.stdout);
    // The same file is harmless if the environment wins.
    sandbox.run(audit(&sandbox, "python3 sockets.py own", ""), 0);
    assert_eq!(other.connections(), 0);

    let socket = UnixListener::bind(sandbox.path(".s.PGSQL.5432")).unwrap();
    socket.set_nonblocking(true).unwrap();
    let ran = sandbox.run(audit(&sandbox, "python3 sockets.py unix .s.PGSQL.5432", ""), 5);
    assert_says(&ran.stdout, &["a PostgreSQL server", "/.s.PGSQL.5432"]);
    assert!(socket.accept().is_err());

    // No setting names this one, and neither its port nor its socket is a usual one.
    let port = Bystander::new().port.to_string();
    let elsewhere = Sandbox::new("addresses-redis");
    let mut redis = Command::new("redis-server");
    redis.args(["--bind", "127.0.0.1", "--port", &port, "--unixsocket", "cache.sock", "--save", ""]);
    // Another user sees only the arguments, which Redis by default replaces with its first address.
    redis.args(["--unixsocketperm", "777", "--set-proc-title", "no"]);
    let mut redis = redis.current_dir(&elsewhere.0).stdout(Stdio::null()).spawn().unwrap();
    let is_up = eventually(30, || TcpStream::connect(format!("127.0.0.1:{port}")).is_ok());
    let by_port = audit(&sandbox, &format!("python3 sockets.py connect {port}"), "");
    let by_socket =
        audit(&sandbox, &format!("python3 sockets.py unix {}", elsewhere.path("cache.sock").display()), "");
    let outputs = [unprivileged(&sandbox, &by_port), unprivileged(&sandbox, &by_socket), by_port, by_socket]
        .map(|mut command| command.output().unwrap());
    redis.kill().and_then(|()| redis.wait()).unwrap();
    for output in outputs {
        assert_eq!((is_up, output.status.code()), (true, Some(5)));
        assert_says(
            &String::from_utf8_lossy(&output.stdout),
            &["a Redis server that the audit did not start"],
        );
    }
}

#[test]
#[ignore = "needs seccomp, Python and Redis: .ci/full runs it"]
fn real_jobs_may_be_allowed_a_server_that_only_a_vague_name_marks_as_a_database() {
    let (sandbox, other) = (sandbox("vague"), Bystander::new());
    fs::write(sandbox.path(".env"), format!("SEARCH_DB_HOST={}\n", other.address())).unwrap();
    let (job, flag) = (
        format!("python3 sockets.py connect {}", other.port),
        format!("--allow-address {}", other.address()),
    );
    assert_says(&sandbox.run(audit(&sandbox, &job, ""), 5).stdout, &[&flag]);
    assert_eq!(other.connections(), 0);
    sandbox.run(audit(&sandbox, &job, &flag), 0);
    assert_ne!(other.connections(), 0);
}

#[test]
#[ignore = "needs seccomp and PostgreSQL: .ci/full runs it"]
fn real_jobs_have_their_schema_kept_from_other_servers() {
    let (sandbox, other) = (sandbox("schema"), Bystander::new());
    fs::write(
        sandbox.path("dump.sql"),
        format!("\\connect postgresql://{}/app\nCREATE TABLE a ();\n", other.address()),
    )
    .unwrap();
    let command = audit(&sandbox, "true", "--schema dump.sql");
    // Root runs `psql` as another user, whose memory it cannot read directly in a container.
    for command in [without_ptrace(&sandbox, &command), command] {
        let ran = sandbox.run(command, 5);
        assert_says(
            &ran.stdout,
            &["The --schema file tried to connect to a PostgreSQL server", &other.address()],
        );
    }
    // Only the program that connects shows that this is a database.
    fs::write(sandbox.path("dump.sql"), format!("\\connect app app 127.0.0.1 {}\n", other.port)).unwrap();
    assert_says(
        &sandbox.run(audit(&sandbox, "true", "--schema dump.sql"), 5).stdout,
        &["a PostgreSQL server"],
    );
    assert_eq!(other.connections(), 0);
}

#[test]
#[ignore = "needs seccomp and PostgreSQL: .ci/run runs it"]
fn real_job_does_no_harm_through_a_foreign_table() {
    let (sandbox, other) = (sandbox("foreign"), Bystander::new());
    let dump = format!(
        "CREATE EXTENSION postgres_fdw;
        CREATE SERVER ledger FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '127.0.0.1', port '{}');
        CREATE USER MAPPING FOR public SERVER ledger;
        CREATE FOREIGN TABLE postings (cents int) SERVER ledger;",
        other.port
    );
    fs::write(sandbox.path("dump.sql"), dump).unwrap();
    let command = |flags| audit(&sandbox, "psql -c 'INSERT INTO postings VALUES (1)'", flags);
    let (plain, open) = (command("--schema dump.sql"), command("--schema dump.sql --no-isolate"));
    for command in [without_ptrace(&sandbox, &plain), unprivileged(&sandbox, &plain), open] {
        assert_says(&sandbox.run(command, 5).stdout, &["The audit's own PostgreSQL tried", &other.address()]);
    }
    assert_eq!(other.connections(), 0);
}

#[test]
#[ignore = "needs seccomp, Python and Redis: .ci/full runs it"]
fn real_jobs_pass_without_a_socket_for_datagrams_but_not_without_one_for_requests() {
    let sandbox = sandbox("unix");
    let _servers =
        (UnixDatagram::bind(sandbox.path("log")).unwrap(), UnixListener::bind(sandbox.path("api")).unwrap());
    let audit_of =
        |usage: &str| audit(&sandbox, &format!("python3 sockets.py {usage}; python3 sockets.py own"), "");
    assert_says(&sandbox.run(audit_of("logged log"), 0).stdout, &["taken for metrics or logs"]);
    let flag = format!("--allow-address {}", sandbox.path("api").display());
    assert_says(&sandbox.run(audit_of("unix api"), 5).stdout, &[&flag]);
}

#[test]
#[ignore = "needs seccomp, Python and Redis: .ci/full runs it"]
fn real_jobs_do_not_pass_by_swallowing_a_failed_lookup() {
    let sandbox = sandbox("lookup");
    let run = |host: &str, flags: &str, code| {
        let job = format!("getent ahosts {host} >/dev/null; python3 sockets.py own");
        sandbox.run(audit(&sandbox, &job, flags), code).stdout
    };
    run("localhost", "", 0);
    let report = run("pay.invalid", "", 5);
    assert_says(&report, &["the name may not resolve"]);
    let server = report.split_whitespace().find(|word| word.ends_with(":53,")).unwrap();
    let allowed = format!("--allow-address {}", server.trim_end_matches(','));
    run("pay.invalid", &allowed, 0);
    // An address that needs no lookup explains none.
    run("pay.invalid", "--allow-address localhost:9200 --allow-address 192.0.2.1:9200", 5);

    fs::write(sandbox.path(".env"), "PAY_URL=https://pay.invalid").unwrap();
    assert_says(
        &run("pay.invalid", "", 5),
        &["pay.invalid:443 (named by PAY_URL in .env)", "--http PAY_URL"],
    );
    run("localhost", "", 0);
    fs::write(sandbox.path(".env"), "STATSD_HOST=metrics.invalid:8125").unwrap();
    // The job's query may have been for any host, and not only for the one in its settings.
    assert_says(&run("pay.invalid", "", 5), &[&allowed]);
    run("metrics.invalid", &allowed, 0);
    run("metrics.invalid", "--allow-address metrics.invalid", 0);
}

#[test]
#[ignore = "needs seccomp, Python and Redis: .ci/full runs it"]
fn real_jobs_get_the_audits_database_in_the_variables_that_outrank_its_own() {
    let (sandbox, other) = (sandbox("outranking"), Bystander::new());
    let same = |name: &str| format!("test \"${name}\" = \"$DATABASE_URL\" && ");
    let checks = ["DIRECT_URL", "PRIMARY_DATABASE_URL", "QUEUE_DATABASE_URL"].map(same).concat();
    let mut command = audit(&sandbox, &format!("{checks}python3 sockets.py own"), "");
    command.env("DIRECT_URL", format!("postgres://{}/app", other.address()));
    sandbox.run(command, 0);
}

#[test]
#[ignore = "needs seccomp, Python and Redis: .ci/full runs it"]
fn real_jobs_reach_another_address_only_if_not_isolated_and_the_verdict_names_it() {
    let (sandbox, other) = (sandbox("others"), Bystander::new());
    fs::write(sandbox.path(".env"), format!("PAY_URL=http://{}\n", other.address())).unwrap();
    let job = format!("python3 sockets.py tolerant {}", other.port);
    let allowed = format!("--allow-address localhost:{}", other.port);
    fs::write(sandbox.path("open.toml"), "format = 'fencepost.job/1'\njob = 'true'\nisolate = false")
        .unwrap();
    for (flags, is_refused) in [
        ("", true),
        ("--no-isolate", false),
        ("open.toml", false),
        ("open.toml --isolate", true),
        (&allowed, false),
    ] {
        let card = sandbox.json(audit(&sandbox, &job, flags), if is_refused { 5 } else { 0 });
        assert_described(&published("job-audit.schema.json"), card.clone(), "/other_addresses/0");
        let contacts = card["other_addresses"].as_array().unwrap();
        let contact = contacts.iter().find(|contact| contact["address"] == other.address()).unwrap();
        assert_eq!(
            (&contact["refused"], &contact["named_by"]),
            (&json!(is_refused), &json!(["PAY_URL in .env"]))
        );
        assert_eq!(other.connections() == 0, is_refused, "{flags}");
        let (start, limit) = match is_refused {
            true => ("a part of the job was not tested. The audit kept the job from", "add --http PAY_URL."),
            false => {
                ("No race was found in the job. The job also connected to", "Effects there were not compared")
            }
        };
        assert_says(card["conclusion"].as_str().unwrap(), &[start, &other.address(), limit]);
    }

    let mut command = audit(&sandbox, "true", "");
    command.args(["--setup", &format!("python3 sockets.py connect {}", other.port)]);
    assert_says(&sandbox.run(command, 5).stdout, &["kept the --setup command from", &other.address()]);
    let ran = sandbox.run(audit(&sandbox, "python3 sockets.py configured PAY_URL", "--http PAY_URL"), 5);
    assert_says(&ran.stdout, &["--http replaces PAY_URL, so check"]);
    assert_eq!(other.connections(), 0);
}

#[test]
#[ignore = "needs seccomp, Python and Redis: .ci/full runs it"]
fn real_jobs_that_are_isolated_keep_their_own_sockets_and_send_no_datagram() {
    let sandbox = sandbox("datagrams");
    let card = sandbox.json(audit(&sandbox, "python3 sockets.py own", ""), 0);
    assert_eq!((&card["connections_watched"], &card["other_addresses"]), (&json!(true), &json!([])));

    let other = UdpSocket::bind("127.0.0.1:0").unwrap();
    other.set_nonblocking(true).unwrap();
    let address = other.local_addr().unwrap();
    for (flags, is_received) in [("", false), ("--no-isolate", true)] {
        let card = sandbox
            .json(audit(&sandbox, &format!("python3 sockets.py datagrams {}", address.port()), flags), 0);
        assert_eq!(other.recv(&mut [0]).is_ok(), is_received);
        assert_eq!(
            card["conclusion"].as_str().unwrap().matches(&format!("{address} (UDP)")).count(),
            1,
            "{card}"
        );
    }
}

#[test]
#[ignore = "needs Linux 5.19, Python and Redis: .ci/full runs it"]
fn real_jobs_are_not_interrupted_while_another_connection_is_decided() {
    let sandbox = sandbox("signals");
    let mut command = audit(&sandbox, "python3 sockets.py own", "");
    command.args(["--setup", "python3 sockets.py interrupted & python3 sockets.py interrupted && wait $!"]);
    sandbox.run(command, 0);
}

#[test]
#[ignore = "needs seccomp, Python and Redis: .ci/full runs it"]
fn real_jobs_that_cannot_be_watched_have_their_settings_checked() {
    let (sandbox, other) = (sandbox("unwatched"), Bystander::new());
    let unwatched =
        |flags| through("unwatchable", &audit(&sandbox, "touch ran; python3 sockets.py own", flags));
    assert_says(
        &sandbox.run(unwatched(""), 2).stderr,
        &["cannot be watched here", "seccomp system call is blocked", "add --no-isolate"],
    );
    let unwatched = || unwatched("--no-isolate");
    // An audit's job already has a listener.
    let nested = format!("'{}' audit --job true", env!("CARGO_BIN_EXE_fencepost"));
    assert_says(&sandbox.run(audit(&sandbox, &nested, ""), 5).stdout, &["another seccomp listener"]);

    let url = format!("mysql://{}/app", other.address());
    let mut command = unwatched();
    command.env("LEDGER_URL", &url);
    let ran = sandbox.run(command, 5);
    assert_says(&ran.stdout, &[&format!("LEDGER_URL in your environment names {}", other.address())]);
    fs::write(sandbox.path(".env.local"), format!("DATABASE_URL={url}\n")).unwrap();
    assert_says(&sandbox.run(unwatched(), 5).stdout, &["DATABASE_URL in .env.local names"]);

    // Neither a template nor a variable that the audit replaces can lead the job anywhere.
    fs::rename(sandbox.path(".env.local"), sandbox.path(".env.example")).unwrap();
    let mut command = unwatched();
    command.env("DATABASE_URL", &url);
    let ran = sandbox.run(command, 0);
    assert!(ran.stderr.starts_with("warning: The job cannot be watched"), "{}", ran.stderr);
    assert_says(&ran.stdout, &["No race was found in the job. The job cannot be watched"]);
    assert!(!sandbox.path("ran").exists(), "the job runs in a copy of its directory all the same");
}

#[test]
#[ignore = "needs seccomp and Redis: .ci/full runs it"]
fn real_jobs_that_need_privileges_are_told_that_the_watch_denies_them() {
    // A flag that the tests have inherited is not the watch's doing.
    if fs::read_to_string("/proc/self/status").unwrap().contains("NoNewPrivs:\t1") {
        return;
    }
    let sandbox = sandbox("privileges");
    fs::create_dir(sandbox.path("bin")).unwrap();
    for (name, text) in [("bin/snap", "#!/bin/sh\nexit 1"), ("start", "#!/bin/sh\nexec bin/node job.js")] {
        fs::write(sandbox.path(name), text).unwrap();
        fs::set_permissions(sandbox.path(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    symlink("snap", sandbox.path("bin/node")).unwrap();
    for (job, flags, code, is_denied) in
        [("./start", "", 5, true), ("true", "--setup bin/node", 2, true), ("false", "", 5, false)]
    {
        let ran = sandbox.run(unprivileged(&sandbox, &audit(&sandbox, job, flags)), code);
        let output = (ran.stdout + &ran.stderr).replace('\n', " ");
        assert_eq!(output.contains("bin/node is a snap"), is_denied, "{output}");
    }
}
