//! The files and processes that `audit --job` lets a job change. The test has made each of them.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;

use super::addresses::unprivileged;
use super::verdicts::audit;
use crate::support::sandbox::{Sandbox, assert_says};

/// One request, which makes a shell command a job that can be tested.
const REQUEST: &str = "redis-cli -p $REDIS_PORT INCR runs";

/// The user's files, which anyone may change. The job runs in `home/shop`, and `$BANK` is outside its home.
struct Disk {
    sandbox: Sandbox,
    root: PathBuf,
}

impl Disk {
    fn new(name: &str) -> Disk {
        let sandbox = Sandbox::new(&format!("effects-{name}"));
        let root = sandbox.path("disk");
        let in_shop = ["inbox/a.csv", "inbox/b.csv", "node_modules/pg/index.js", ".git/HEAD"];
        let others = ["home/.config/seen", "home/archive/old.csv", "bank/out.csv"].map(str::to_owned);
        for file in in_shop.map(|file| format!("home/shop/{file}")).iter().chain(&others) {
            fs::create_dir_all(root.join(file).parent().unwrap()).unwrap();
            fs::write(root.join(file), "original").unwrap();
        }
        symlink(root.join("bank"), root.join("home/shop/bank")).unwrap();
        for (path, _) in state_of(&root).into_iter().filter(|(path, _)| !path.is_symlink()) {
            fs::set_permissions(path, fs::Permissions::from_mode(0o777)).unwrap();
        }
        Disk { sandbox, root }
    }

    /// Returns the audit of a job, for the test's user and for one without privileges.
    fn audits(&self, job: &str, flags: &str) -> [Command; 2] {
        let command = audit(&self.sandbox, job, flags);
        [unprivileged(&self.sandbox, &command), command].map(|mut command| {
            command.current_dir(self.root.join("home/shop"));
            command
                .envs([("HOME", "home"), ("BANK", "bank")].map(|(name, path)| (name, self.root.join(path))));
            command
        })
    }

    /// Runs an audit, checks that it has changed no file, and returns its report.
    #[track_caller]
    fn run(&self, command: Command, code: i32) -> String {
        let before = state_of(&self.root);
        let report = self.sandbox.run(command, code).stdout;
        assert_eq!(state_of(&self.root), before, "{report}");
        report
    }
}

/// Returns the contents of each entry beneath a directory, and the time at which anything about it last changed.
fn state_of(path: &Path) -> BTreeMap<PathBuf, (Vec<u8>, i64, i64)> {
    let found = path.symlink_metadata().unwrap();
    let mut state = BTreeMap::from([(
        path.to_owned(),
        (fs::read(path).unwrap_or_default(), found.ctime(), found.ctime_nsec()),
    )]);
    if found.is_dir() {
        state.extend(path.read_dir().unwrap().flat_map(|entry| state_of(&entry.unwrap().path())));
    }
    state
}

#[test]
#[ignore = "needs seccomp and Redis: .ci/run runs it"]
fn real_job_does_no_harm_to_the_files_that_it_changes_for_any_user() {
    let disk = Disk::new("private");
    let shop = disk.root.join("home/shop").display().to_string();
    // The first instance of each run fails unless it finds the prepared files, and unless its own changes work.
    let job = format!(
        "set -e; [ $({REQUEST}) = 1 ] || exit 0; {REQUEST}-again
        for file in inbox/a.csv {shop}/inbox/b.csv ~/.config/seen ../archive/old.csv bank/out.csv .git/HEAD; do
            [ $(cat $file) = original ]; echo changed > $file; [ $(cat $file) = changed ]
        done
        rm inbox/a.csv prepared; mv inbox ../archive; mkdir ~/.cache; echo > node_modules/pg/index.js
        cd ../archive; chmod 0 old.csv; echo done >> $BANK/job.log; echo done > /dev/stdout"
    );
    for mut command in disk.audits(&job, "--parallel 2") {
        command.args(["--setup", "touch prepared"]);
        let report = disk.run(command, 0);
        assert_says(&report, &["No race was found in the job. In ", "that passed: order and errors"]);
    }
}

#[test]
#[ignore = "needs seccomp and Redis: .ci/full runs it"]
fn real_jobs_are_stopped_and_not_blamed_by_any_change_to_another_file() {
    let disk = Disk::new("refused");
    for (change, path) in [
        ("echo > $BANK/out.csv", "out.csv"),
        ("echo >> $BANK/out.csv", "out.csv"),
        ("cd $BANK; rm out.csv", "out.csv"),
        ("rm -r $BANK", "out.csv"),
        ("mv $BANK/out.csv .", "out.csv"),
        ("cp inbox/a.csv $BANK", "a.csv"),
        ("chmod 0 $BANK/out.csv", "out.csv"),
        ("touch -c $BANK/out.csv", "out.csv"),
        ("truncate -s 0 $BANK/out.csv", "out.csv"),
        ("mkdir $BANK/new", "new"),
        ("mkfifo $BANK/new", "new"),
        ("ln -s a $BANK/new", "new"),
        ("ln $BANK/out.csv name && echo > name", "out.csv"),
        ("exec 3< $BANK/out.csv; echo > /dev/fd/3", "out.csv"),
        ("sed -i s/o/0/ $BANK/out.csv", "sed"),
    ] {
        let [command, _] = disk.audits(&format!("{REQUEST}; ({change}); {REQUEST}"), "");
        let problem = format!("Not tested. The job tried to change {}/bank/{path}", disk.root.display());
        assert_says(&disk.run(command, 5), &[&problem, "--allow-write"]);
    }
}

#[test]
#[ignore = "needs seccomp and Redis: .ci/full runs it"]
fn real_jobs_are_told_of_a_write_that_was_refused_before_their_work() {
    let disk = Disk::new("early");
    let refusal = format!("The audit refused to change {}/bank/job.pid.", disk.root.display());
    let [command, _] = disk.audits(&format!("touch $BANK/job.pid && {REQUEST}"), "");
    assert_says(&disk.run(command, 5), &[&refusal, "That may be the cause"]);
    let [mut command, _] = disk.audits(REQUEST, "");
    command.args(["--setup", "touch $BANK/job.pid"]);
    assert_says(&disk.run(command, 5), &[&refusal, "could not be prepared"]);
    let [command, _] = disk.audits(&format!("touch $BANK/job.pid; {REQUEST}"), "");
    assert_eq!(disk.sandbox.json(command, 0)["refused_writes"], json!([disk.root.join("bank/job.pid")]));
    let [command, _] =
        disk.audits(&format!("touch $BANK/job.pid && {REQUEST}"), "--allow-write ../../bank/job.pid");
    disk.sandbox.run(command, 0);
    assert!(disk.root.join("bank/job.pid").exists());
}

#[test]
#[ignore = "needs seccomp and Redis: .ci/full runs it"]
fn real_jobs_are_not_blamed_for_a_race_that_a_refused_lock_file_may_have_caused() {
    let disk = Disk::new("lock");
    let race = "set -- redis-cli -p $REDIS_PORT; $@ SET runs $(($($@ GET runs) + 1))";
    let [command, _] = disk.audits(race, "");
    disk.run(command, 1);
    let [command, _] = disk.audits(&format!("touch $BANK/job.lock; {race}"), "");
    assert_says(&disk.run(command, 5), &["/bank/job.lock", "does not count against it"]);
}

#[test]
#[ignore = "needs seccomp and Redis: .ci/full runs it"]
fn real_jobs_get_a_copy_of_a_file_whose_link_they_resolve() {
    let disk = Disk::new("resolved");
    // Without that option, one instance fails if the other deletes a file that it has just listed.
    let sweep = "find ~/archive/ -ignore_readdir_race -name '*.csv' -delete";
    let job = format!("set -e; {REQUEST}; echo > $(realpath ~/.config/seen); {sweep}; {REQUEST}-again");
    let [command, _] = disk.audits(&job, "");
    assert_says(&disk.run(command, 0), &["No race was found in the job. In "]);
}

#[test]
#[ignore = "needs seccomp and Redis: .ci/full runs it"]
fn real_jobs_are_not_disturbed_by_the_files_or_the_paths_of_another_lane() {
    let disk = Disk::new("lanes");
    let shared = format!("/tmp/fencepost-test-{}", std::process::id());
    let set = "redis-cli -p $REDIS_PORT SET";
    for (setup, directory, value) in [
        ("true", "work", "1"),
        ("true", "work", "$PWD"),
        ("true", &shared, "1"),
        ("echo $PWD > where", "$(cat where)/work", "1"),
    ] {
        let job = format!(
            "set -e; {set} path {value}; [ $({REQUEST}) = 1 ] || exit 0
            mkdir {directory}; {set} a 1; {set} b 1; {set} c 1; [ -d {directory} ]"
        );
        let [mut command, _] = disk.audits(&job, "--parallel 3");
        command.args(["--setup", setup]);
        assert_says(
            &disk.run(command, 0),
            &["No race was found in the job. In ", "that passed: order and errors"],
        );
        assert!(!Path::new(&shared).exists());
    }
}

#[test]
#[ignore = "needs seccomp, Redis and PostgreSQL: .ci/full runs it"]
fn real_jobs_reach_no_file_through_the_audits_database_and_signal_no_other_process() {
    let disk = Disk::new("indirect");
    for command in disk.audits("psql -c \"COPY (SELECT 1) TO '$BANK/out.csv'\"; true", "") {
        assert_says(&disk.run(command, 5), &["tried to change", "/bank/out.csv"]);
    }
    let mut daemon = Command::new("sleep").arg("600").spawn().unwrap();
    let [_, mut command] = disk.audits(&format!("sleep 9 & kill $!; kill {}; {REQUEST}", daemon.id()), "");
    let output = command.output().unwrap();
    let has_survived = daemon.try_wait().unwrap().is_none();
    daemon.kill().and_then(|()| daemon.wait()).unwrap();
    assert_eq!((has_survived, output.status.code()), (true, Some(5)));
    assert_says(
        &String::from_utf8_lossy(&output.stdout),
        &[&format!("a signal to process {} (sleep)", daemon.id())],
    );
}
