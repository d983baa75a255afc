//! Slow, full, lying and failing disks.

use super::*;

#[test]
fn a_slow_disk_is_slower_by_the_sum_of_its_faults() {
    let mut fixture = Fixture::new(1);
    fixture.with_drive(|disk, _| disk.set_fsync(MS..=MS));
    fixture.write("log", "x");
    let (one, other) = (DiskFault::Slow { by_ns: 2 * MS }, DiskFault::Slow { by_ns: 5 * MS });
    let takes = |fixture: &mut Fixture| {
        drop(fixture.begin_fsync("log"));
        let takes_ns = fixture.agenda.queue.next_at().expect("an fsync ends") - fixture.now_ns();
        fixture.wait(takes_ns);
        takes_ns
    };
    fixture.begin(one);
    fixture.begin(other);
    assert_eq!(takes(&mut fixture), 8 * MS);
    fixture.end(one);
    assert_eq!(takes(&mut fixture), 6 * MS);
    fixture.end(other);
    assert_eq!(takes(&mut fixture), MS);
}

#[test]
fn a_full_disk_rejects_growth_without_partial_writes() {
    let mut fixture = Fixture::new(1);
    fixture.write("log", "four");
    fixture.begin(DiskFault::Full);
    fixture.begin(DiskFault::Full);
    fixture.end(DiskFault::Full);
    let full = Err(DiskError::Full);
    assert_eq!(fixture.with_drive(|disk, agenda| disk.append(agenda, "log", b"x")), full);
    assert_eq!(fixture.with_drive(|disk, agenda| disk.write(agenda, "log", b"fives".to_vec())), full);
    assert_eq!(fixture.with_drive(|disk, agenda| disk.write_at(agenda, "log", 3, b"xy")), full);
    assert_eq!(fixture.with_drive(|disk, agenda| disk.write(agenda, "new", b"x".to_vec())), full);
    assert_eq!((fixture.files(), fixture.read("log").as_deref()), (vec!["log".to_owned()], Some("four")));
    fixture.write("log", "4");
    fixture.end(DiskFault::Full);
    fixture.append("log", "5");
    assert_eq!(fixture.read("log").as_deref(), Some("45"));
}

#[test]
fn capacity_is_enforced_and_reclaimed() {
    let mut fixture = Fixture::new(1);
    fixture.with_drive(|disk, _| disk.set_capacity(10));
    fixture.write("a", "12345");
    fixture.write("b", "12345");
    assert_eq!(fixture.with_drive(|disk, agenda| disk.append(agenda, "a", b"6")), Err(DiskError::Full));
    fixture.rename("a", "b");
    fixture.append("b", "67890");
    assert_eq!(fixture.with_drive(|disk, agenda| disk.append(agenda, "b", b"1")), Err(DiskError::Full));
    fixture.with_drive(|disk, agenda| disk.truncate(agenda, "b", 1)).expect("less needs no room");
    fixture.append("c", "123456789");
    fixture.with_drive(|disk, agenda| disk.remove(agenda, "c")).expect("there is such a file");
    fixture.append("b", "123456789");
}

#[test]
fn a_lying_disk_acknowledges_and_forgets_until_an_honest_fsync() {
    let scenario = |honest_in_the_end| {
        after_power_loss("log", move |fixture| {
            fixture.durable("log", "a");
            fixture.begin(DiskFault::Lying);
            fixture.append("log", "b");
            assert_eq!(fixture.fsync("log"), Ok(()));
            fixture.wait(100 * SECOND);
            if honest_in_the_end {
                fixture.end(DiskFault::Lying);
                assert_eq!(fixture.fsync("log"), Ok(()));
            }
        })
    };
    assert_eq!(scenario(false), ["a", "ab"].map(|text| Some(text.to_owned())));
    assert_eq!(scenario(true), [Some("ab".to_owned())]);
}

#[test]
fn what_was_old_when_the_disk_began_to_lie_is_durable() {
    let found = after_power_loss("file", |fixture| {
        fixture.write("file", "x");
        fixture.wait(30 * SECOND);
        fixture.begin(DiskFault::Lying);
    });
    assert_eq!(found, [Some("x".to_owned())]);
}

#[test]
fn after_an_fsync_failed_a_later_success_covers_only_what_was_written_since() {
    let found = after_power_loss("log", |fixture| {
        fixture.durable("log", "a");
        fixture.begin(DiskFault::Failing { index: 1 });
        fixture.append("log", "bc");
        assert_eq!(fixture.fsync("log"), Err(DiskError::Failed));
        assert_eq!(fixture.read("log").as_deref(), Some("abc"));
        fixture.append("log", "d");
        assert_eq!(fixture.fsync("log"), Ok(()));
        fixture.wait(100 * SECOND);
        assert_eq!(fixture.read("log").as_deref(), Some("abcd"));
    });
    assert_eq!(found, [Some("a\0\0d".to_owned())]);
}

#[test]
fn what_is_written_again_after_a_failed_fsync_becomes_durable() {
    let found = after_power_loss("file", |fixture| {
        fixture.durable("file", "old");
        fixture.begin(DiskFault::Failing { index: 1 });
        fixture.with_drive(|disk, agenda| disk.write_at(agenda, "file", 0, b"new")).expect("needs no room");
        assert_eq!(fixture.fsync("file"), Err(DiskError::Failed));
        fixture.with_drive(|disk, agenda| disk.write_at(agenda, "file", 1, b"e")).expect("needs no room");
        assert_eq!(fixture.fsync("file"), Ok(()));
    });
    assert_eq!(found, [Some("oed".to_owned())]);
}

#[test]
fn each_failing_fsync_fails_once_and_can_be_called_off() {
    let mut fixture = Fixture::new(1);
    fixture.write("log", "x");
    let [first, second, third] = [1, 2, 3].map(|index| DiskFault::Failing { index });
    fixture.begin(first);
    fixture.begin(second);
    fixture.begin(third);
    assert_eq!(fixture.fsync("log"), Err(DiskError::Failed));
    fixture.end(first);
    fixture.end(third);
    assert_eq!(fixture.fsync("log"), Err(DiskError::Failed));
    assert_eq!(fixture.fsync("log"), Ok(()));
    fixture.end(second);
}
