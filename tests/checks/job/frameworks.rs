//! `fencepost audit --job`, on web frameworks whose middleware keeps sessions and rate limits on the audit's servers.

use super::verdicts::ROOT;
use crate::support::sandbox::{Sandbox, assert_says};

/// Audits both job files of an example, of which only the broken one may hand out the coupon twice. Its report
/// must lead past the middleware, to the handler in `source_file`.
#[track_caller]
fn assert_verdicts(framework: &str, source_file: &str) {
    let sandbox = Sandbox::new(&format!("job-{framework}"));
    for (file, code) in [("broken", 1), ("correct", 0)] {
        let mut command = sandbox.command("audit --no-fixes");
        command.arg(format!("{ROOT}/examples/job/{framework}/{file}.toml"));
        let ran = sandbox.run(command, code);
        if code == 1 {
            assert_says(&ran.stdout, &["remaining = 1 (0 in a serial run)", &format!("{source_file}:")]);
        }
    }
}

#[test]
#[ignore = "needs PostgreSQL and Django: .ci/full runs it"]
fn real_job_in_django_fails_only_without_its_row_lock() {
    assert_verdicts("django", "shop/urls.py");
}

#[test]
#[ignore = "needs PostgreSQL and Laravel: .ci/full runs it"]
fn real_job_in_laravel_fails_only_without_its_row_lock() {
    assert_verdicts("laravel", "routes.php");
}

#[test]
#[ignore = "needs PostgreSQL, Redis and Rails: .ci/full runs it"]
fn real_job_in_rails_fails_only_without_its_row_lock() {
    assert_verdicts("rails", "config/environment.rb");
}
