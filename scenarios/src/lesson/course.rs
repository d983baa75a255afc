//! The built-in lessons, as data. [`Lesson`] describes the fields, and `quiz` has each lesson's interactive part.
//!
//! The texts quote times, tokens and client names from the run of the lesson's seed, so they change with that run.

use super::{Change, Lesson};

/// All lessons. Each builds on the previous ones.
pub const COURSE: &[Lesson] = &[
    Lesson {
        name: "calm",
        title: "What the lock is for",
        intro: "Three clients add debits to one ledger. Each acquires a lock, reads the record, works \
            for a while, and writes the whole record back with its debit added. No fault is injected.",
        scenario: "calm",
        lock: "redis",
        fence: "off",
        seed: 0,
        set: &[],
        key_event: "",
        question: "How many debits are missing at the end?",
        choices: ["none", "some: they all write the same record", "all but the last one"],
        correct: 0,
        explanation: "While one client holds the lock, the others wait: this is mutual exclusion. Each \
            client therefore reads what the previous one wrote.",
        change: Change::Lock("none"),
        changed: "Now the clients work without a lock.",
        variants: &[Change::Lock("redis"), Change::Lock("none")],
        initial_variant: 0,
        exercise: "clients=5",
        takeaway: "A lock prevents lost updates as long as nothing fails. The other lessons show what \
            happens when something does.",
    },
    Lesson {
        name: "pause",
        title: "A paused holder cannot know that its lease has expired",
        intro: "The lock is a 10 s lease: it expires unless its holder renews it, so that a crashed \
            client cannot block the others forever. One client checks its lease and has 7 s left. Then, \
            just before it writes, garbage collection pauses it for 15 s.",
        scenario: "gc-pause",
        lock: "redis",
        fence: "off",
        seed: 150,
        set: &[],
        key_event: "IS PAUSED",
        question: "What happens to its write when it resumes?",
        choices: [
            "Redis rejects it, because the lease has expired",
            "it overwrites what other clients wrote during the pause",
            "the client notices the expiry and does not send it",
        ],
        correct: 1,
        explanation: "Redis never sees the write. It goes to the ledger, which knows nothing about the lock. \
            The client has already checked its lease and is unaware of the pause.",
        change: Change::Set("pause=3s"),
        changed: "Now the pause lasts 3 s.",
        variants: &[
            Change::Set("pause=1s"),
            Change::Set("pause=3s"),
            Change::Set("pause=5s"),
            Change::Set("pause=7s"),
            Change::Set("pause=8s"),
            Change::Set("pause=9s"),
            Change::Set("pause=10s"),
            Change::Set("pause=12s"),
            Change::Set("pause=15.3s"),
        ],
        initial_variant: 8,
        exercise: "lease=30s --set pause=45s",
        takeaway: "A lease is safe only if no pause outlasts its remaining time, and a client cannot \
            guarantee that.",
    },
    Lesson {
        name: "fence",
        title: "Fencing tokens let the ledger reject stale writes",
        intro: "A client is paused past its lease, just before it writes. Each grant of the lock carries \
            a fencing token: a number that increases with every grant. The paused client has token 3. By \
            the time it resumes, token 9 has been granted, so its write is stale.",
        scenario: "gc-pause",
        lock: "redis",
        fence: "off",
        seed: 150,
        set: &[],
        key_event: "IS PAUSED",
        question: "What must the ledger do so that no debit is lost?",
        choices: [
            "ask Redis who holds the lock before each write",
            "acquire the lock itself",
            "remember the highest token and reject lower ones",
        ],
        correct: 2,
        explanation: "This check is called a fence. This run has none, so debits are lost. Asking Redis \
            would not help: the response can be outdated before the write completes.",
        change: Change::Fence("write"),
        changed: "Now each write carries its token, and the ledger checks it.",
        variants: &[
            Change::Fence("off"),
            Change::Fence("write"),
            Change::Fence("token"),
            Change::Fence("version"),
        ],
        initial_variant: 0,
        exercise: "pause=30s",
        takeaway: "Two clients still believe that they hold the lock. A fence does not prevent double \
            holders: it rejects their stale writes.",
    },
    Lesson {
        name: "late-write",
        title: "Fencing only the writes leaves a gap",
        intro: "The ledger checks fencing tokens on writes only. A client is paused before its write, \
            and its lease expires. A second client acquires the lock and reads the record. The first client \
            resumes before the second has written.",
        scenario: "gc-pause",
        lock: "redis",
        fence: "write",
        seed: 2,
        set: &[],
        key_event: "ACCEPTS client-3's write",
        question: "The stale write arrives with the lower token. What does the ledger do?",
        choices: [
            "it rejects it: a higher token was granted",
            "it accepts it: it has not seen the higher token yet",
            "it asks the second client",
        ],
        correct: 1,
        explanation: "That arrives with the second client's write, which overwrites a debit it never read.",
        change: Change::Fence("token"),
        changed: "Now reads carry the token too.",
        variants: &[Change::Fence("write"), Change::Fence("token"), Change::Fence("version")],
        initial_variant: 0,
        exercise: "pause=12s",
        takeaway: "Send the token with the first read. From then on, no earlier holder can change the data.",
    },
    Lesson {
        name: "plain-del",
        title: "Releasing another client's lock",
        intro: "A client outlives its lease, and a second client correctly acquires the lock. Then the \
            first client finishes and releases with a plain DEL: it deletes the lock's key without checking \
            who owns it.",
        scenario: "plain-del",
        lock: "redis-plain-del",
        fence: "off",
        seed: 1,
        set: &["work=2s..3s"],
        key_event: "without checking the owner",
        question: "According to Redis, who holds the lock now?",
        choices: ["still the second client", "the first client", "no client: the lock is free"],
        correct: 2,
        explanation: "The key belonged to the second client, whose lease had not expired. It keeps working \
            while another client acquires the lock.",
        change: Change::Lock("redis"),
        changed: "Now a release deletes the key only if it holds the client's own value.",
        variants: &[Change::Lock("redis-plain-del"), Change::Lock("redis")],
        initial_variant: 0,
        exercise: "lease=30s",
        takeaway: "The pause still causes double holders, as with any lease. The others came from the \
            client's bug, and are gone.",
    },
    Lesson {
        name: "lost-fsync",
        title: "A grant that is not on disk is lost with the power",
        intro: "Redis appends each change to a file and responds at once. Once a second it calls fsync, \
            which forces the file from memory to disk. It grants the lock with token 3, loses power 39 ms \
            later, and restarts within half a second.",
        scenario: "lost-fsync",
        lock: "redis",
        fence: "off",
        seed: 3,
        set: &[],
        key_event: "LOSES POWER",
        question: "The holder is still working. What does the next client get?",
        choices: [
            "nothing until the holder releases the lock",
            "the lock, with token 4",
            "the lock, with token 3 again",
        ],
        correct: 2,
        explanation: "Neither the grant nor the increment of the token counter had reached the disk.",
        change: Change::Set("redis_persistence=always"),
        changed: "Now Redis calls fsync before every response.",
        variants: &[
            Change::Set("redis_persistence=none"),
            Change::Set("redis_persistence=everysec"),
            Change::Set("redis_persistence=always"),
        ],
        initial_variant: 1,
        exercise: "after=1500ms",
        takeaway: "A server must sync a grant before it responds. That costs an fsync per grant, and works \
            only if the disk does not lie about it.",
    },
    Lesson {
        name: "redlock",
        title: "Redlock: two majorities always share a server",
        intro: "Redlock uses five independent Redis servers. A client holds the lock once it has set its \
            key on a majority: three of them. client-1 can reach only servers 1 to 3, and client-2 only 3 to 5. \
            client-2 acquires the lock for 10 s. Then server 3 crashes, and is down for 10 s.",
        scenario: "redlock-restart",
        lock: "redlock",
        fence: "off",
        seed: 0,
        set: &["jobs=1", "down=10s"],
        key_event: "IS KILLED",
        question: "When can client-1 acquire the lock?",
        choices: [
            "at once: servers 1 and 2 do not have client-2's key",
            "as soon as client-2 releases it",
            "only when server 3 is back",
        ],
        correct: 2,
        explanation: "Two of five are no majority. Both clients need server 3, which accepts one key at a time.",
        change: Change::Set("down=500ms"),
        changed: "Now server 3, which by default saves no keys, restarts after 500 ms.",
        variants: &[
            Change::Set("down=100ms"),
            Change::Set("down=500ms"),
            Change::Set("down=5s"),
            Change::Set("down=10s"),
        ],
        initial_variant: 3,
        exercise: "redis_persistence=always",
        takeaway: "The shared server must remember its key. Sync every key, or keep a crashed server \
            down for a whole lease.",
    },
    Lesson {
        name: "clock-jump",
        title: "Redlock and a clock jump on one server",
        intro: "A client holds a Redlock once it has set its key on a majority: three of five Redis \
            servers. One client can reach only servers 1 to 3, the other only 3 to 5. One of them acquires \
            the lock for 10 s. Then the clock of server 3 jumps forward by 11 s.",
        scenario: "redlock-clock-jump",
        lock: "redlock",
        fence: "off",
        seed: 0,
        set: &[],
        key_event: "JUMPS",
        question: "One clock in five is wrong. Does mutual exclusion still hold?",
        choices: [
            "yes: the four correct servers are a majority",
            "no: the other client also gets a majority",
            "yes, but only until the next renewal",
        ],
        correct: 1,
        explanation: "Server 3 expires the key early and grants it to the other client, which now also has \
            three of the five servers.",
        change: Change::Set("jump=9s"),
        changed: "Now the clock jumps by 9 s, which leaves 1 s of the lease.",
        variants: &[
            Change::Set("jump=1s"),
            Change::Set("jump=5s"),
            Change::Set("jump=9s"),
            Change::Set("jump=9500ms"),
            Change::Set("jump=9900ms"),
            Change::Set("jump=10s"),
            Change::Set("jump=11s"),
        ],
        initial_variant: 6,
        exercise: "jump=9800ms",
        takeaway: "Redlock is safe only if no clock jumps by more than the lease has to spare. It also \
            has no fencing tokens.",
    },
    Lesson {
        name: "failover",
        title: "A failover loses the lock",
        intro: "Redis replicates asynchronously. When the primary has been silent for 1 s, Sentinel \
            promotes a replica: a failover. The primary grants a 30 s lease to a client that needs most of \
            it, then loses power before the grant is replicated.",
        scenario: "hasty-failover",
        lock: "redis-sentinel",
        fence: "off",
        seed: 1,
        set: &["work=25s..29s", "renewals=1"],
        key_event: "LOSES POWER",
        question: "The next client requests the lock from the new primary. What does it get?",
        choices: [
            "the lock, with a higher token",
            "the lock, with the same token as the first client",
            "nothing until the 30 s have passed",
        ],
        correct: 1,
        explanation: "The replica missed both the grant and the increment of the token counter. It issues \
            the token again, so a token check cannot distinguish the two holders.",
        change: Change::Set("sentinel_down_after=30s"),
        changed: "Now Sentinel waits 30 s, the length of the lease.",
        variants: &[
            Change::Set("sentinel_down_after=1s"),
            Change::Set("sentinel_down_after=5s"),
            Change::Set("sentinel_down_after=10s"),
            Change::Set("sentinel_down_after=20s"),
            Change::Set("sentinel_down_after=30s"),
        ],
        initial_variant: 0,
        exercise: "sentinel_down_after=10s",
        takeaway: "Waiting out the lease covers a crash, but not a partition, and tokens still repeat. \
            Commit each grant to a majority.",
    },
    Lesson {
        name: "token-reuse",
        title: "Split brain produces duplicate tokens",
        intro: "A network partition separates the primary and one client from the replicas and the other \
            clients. A replica is promoted, so two primaries now grant the lock: split brain. The ledger \
            checks fencing tokens on both reads and writes.",
        scenario: "token-reuse",
        lock: "redis-sentinel",
        fence: "token",
        seed: 11,
        set: &[],
        key_event: "grants the lock",
        question: "Does the fence prevent lost debits?",
        choices: [
            "yes: one of the two holders has the higher token",
            "no: both primaries count up from the same number",
            "yes: the old primary steps down",
        ],
        correct: 1,
        explanation: "Both clients send the same token. It is not below the highest seen, so both are accepted.",
        change: Change::Fence("version"),
        changed: "Now the ledger uses compare-and-set: it accepts a write only if the record's version \
            is unchanged since the read.",
        variants: &[Change::Fence("off"), Change::Fence("token"), Change::Fence("version")],
        initial_variant: 1,
        exercise: "away=2s",
        takeaway: "Fencing needs tokens that increase with every grant, even across failures. Without \
            them, use compare-and-set.",
    },
    Lesson {
        name: "raft",
        title: "Raft keeps the grant that Redis loses in a failover",
        intro: "etcd runs Raft on three servers. They elect a leader, which appends each change to a log \
            and responds once a majority has it on disk. The leader grants a 30 s lease, and loses power \
            just afterwards. The other two servers elect a new leader.",
        scenario: "failover",
        lock: "etcd",
        fence: "off",
        seed: 0,
        set: &["work=8s..9s"],
        key_event: "LOSES POWER",
        question: "The holder is still working. Does the new leader know of its grant?",
        choices: [
            "yes: a server without the grant cannot win the election",
            "only if the old leader had time to replicate it after responding",
            "no: every lock ends with its leader",
        ],
        correct: 0,
        explanation: "Any majority of voters includes a server that has the grant, and it refuses to vote for a \
            candidate whose log is behind its own.",
        change: Change::Lock("redis-sentinel"),
        changed: "Now the lock is in Redis, whose primary responds before it replicates. It loses power \
            between the two.",
        variants: &[Change::Lock("etcd"), Change::Lock("redis-sentinel")],
        initial_variant: 0,
        exercise: "work=20s",
        takeaway: "Raft replicates first and responds second, so a grant survives the loss of a minority of \
            the servers. Redis does the reverse.",
    },
    Lesson {
        name: "raft-pause",
        title: "Raft still needs a fence",
        intro: "The lock is a 10 s lease in etcd, and all three servers are healthy. They agree on every \
            grant, and never have two owners at once. A client checks its lease. Then, just before it writes, \
            garbage collection pauses it for 15 s.",
        scenario: "gc-pause",
        lock: "etcd",
        fence: "off",
        seed: 1,
        set: &["jobs=2", "pause=15s"],
        key_event: "IS PAUSED",
        question: "Does consensus protect the ledger?",
        choices: [
            "yes: the servers keep the lock until the client resumes",
            "yes: the leader rejects the stale write",
            "no: the stale write overwrites later debits",
        ],
        correct: 2,
        explanation: "The servers agree that the lease has expired. Neither the paused client nor the ledger \
            takes part in that agreement.",
        change: Change::Fence("token"),
        changed: "Now the ledger checks etcd's fencing token on every read and write.",
        variants: &[Change::Fence("off"), Change::Fence("token"), Change::Fence("version")],
        initial_variant: 0,
        exercise: "pause=5s",
        takeaway: "Consensus provides tokens that increase even across a failover. They protect the data \
            only if the ledger checks them.",
    },
    Lesson {
        name: "row-lock",
        title: "A row lock and its write end together",
        intro: "The ledger is a row in PostgreSQL. A client locks it with SELECT FOR UPDATE, and writes in \
            the same transaction. Just before that, it is paused for 15 s. After 5 s, \
            idle_in_transaction_session_timeout (off by default) ends its session.",
        scenario: "database-pause",
        lock: "postgres-for-update",
        fence: "off",
        seed: 1,
        set: &["jobs=1", "pause=15s"],
        key_event: "IS PAUSED",
        question: "What happens to the first client's write when it resumes?",
        choices: [
            "it overwrites what other clients wrote during the pause",
            "it fails, because its transaction has ended",
            "it waits until the lock is free again",
        ],
        correct: 1,
        explanation: "The lock and the write belong to one transaction, so the write cannot outlive the lock.",
        change: Change::Lock("postgres-for-update-elsewhere"),
        changed: "Now the ledger is on another server.",
        variants: &[Change::Lock("postgres-for-update"), Change::Lock("postgres-for-update-elsewhere")],
        initial_variant: 0,
        exercise: "postgres_idle_timeout=30s",
        takeaway: "If the data is in one database, lock it there: the transaction is the fence. It protects \
            nothing outside that database.",
    },
];
