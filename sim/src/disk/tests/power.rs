//! Durability across power loss.

use super::*;

#[test]
fn synced_data_and_a_random_prefix_of_the_rest_survive() {
    let found = after_power_loss("log", |fixture| {
        fixture.durable("log", "safe");
        fixture.append("log", " ab");
        fixture.append("log", " c");
    });
    let texts = ["safe", "safe ", "safe a", "safe ab", "safe ab ", "safe ab c"];
    assert_eq!(found, texts.map(|text| Some(text.to_owned())));
}

#[test]
fn rewriting_in_place_can_lose_the_whole_file() {
    let found = after_power_loss("state", |fixture| {
        fixture.durable("state", "old");
        fixture.write("state", "new");
    });
    assert_eq!(found, ["", "n", "ne", "new", "old"].map(|text| Some(text.to_owned())));
}

#[test]
fn a_rename_over_a_file_leaves_the_old_or_the_new() {
    let found = after_power_loss("state", |fixture| {
        fixture.durable("state", "old");
        fixture.write("state.new", "new");
        fixture.fsync("state.new").expect("nothing is wrong");
        fixture.rename("state.new", "state");
    });
    assert_eq!(found, ["new", "old"].map(|text| Some(text.to_owned())));
}

#[test]
fn a_rename_of_a_file_that_was_not_synced_can_leave_nothing_of_both() {
    let found = after_power_loss("state", |fixture| {
        fixture.durable("state", "old");
        fixture.write("state.new", "new");
        fixture.rename("state.new", "state");
    });
    assert!(found.contains(&Some(String::new())), "{found:?}");
}

#[test]
fn a_new_file_has_a_name_for_sure_once_its_directory_was_synced() {
    let scenario = |sync_directory| {
        after_power_loss("file", move |fixture| {
            fixture.write("file", "x");
            fixture.fsync("file").expect("nothing is wrong");
            if sync_directory {
                fixture.fsync_directory();
            }
        })
    };
    assert_eq!(scenario(false), [None, Some("x".to_owned())]);
    assert_eq!(scenario(true), [Some("x".to_owned())]);
}

#[test]
fn a_removed_file_can_come_back_until_the_directory_was_synced() {
    let scenario = |sync_directory| {
        after_power_loss("file", move |fixture| {
            fixture.durable("file", "x");
            fixture.with_drive(|disk, agenda| disk.remove(agenda, "file")).expect("there is such a file");
            if sync_directory {
                fixture.fsync_directory();
            }
        })
    };
    assert_eq!(scenario(false), [None, Some("x".to_owned())]);
    assert_eq!(scenario(true), [None]);
}

#[test]
fn an_fsync_covers_what_the_file_held_when_it_began() {
    let found = after_power_loss("log", |fixture| {
        fixture.durable("log", "a");
        fixture.append("log", "b");
        drop(fixture.begin_fsync("log"));
        fixture.append("log", "c");
        fixture.wait(SECOND);
    });
    assert_eq!(found, ["ab", "abc"].map(|text| Some(text.to_owned())));
}

#[test]
fn an_fsync_that_was_under_way_never_happened() {
    let found = after_power_loss("log", |fixture| {
        fixture.durable("log", "a");
        fixture.append("log", "b");
        let fsync = fixture.begin_fsync("log");
        fixture.lose_power();
        fixture.append("log", "c");
        fixture.wait(SECOND);
        assert_eq!(result(fsync), None);
    });
    assert_eq!(found, ["a", "ab", "abc", "ac"].map(|text| Some(text.to_owned())));
}

#[test]
fn the_kernel_writes_back_by_itself_what_is_thirty_seconds_old() {
    let scenario = |wait_ns| {
        after_power_loss("file", move |fixture| {
            fixture.write("file", "x");
            fixture.wait(wait_ns);
        })
    };
    assert_eq!(scenario(30 * SECOND), [Some("x".to_owned())]);
    assert_eq!(scenario(30 * SECOND - 1), [None, Some(String::new()), Some("x".to_owned())]);
}

#[test]
fn an_empty_disk_is_empty() {
    let mut fixture = Fixture::new(1);
    fixture.durable("file", "x");
    fixture.lose_power();
    fixture.with_drive(|disk, _| disk.wipe());
    assert_eq!(fixture.files(), [""; 0]);
    fixture.write("file", "y");
    assert_eq!(fixture.read("file").as_deref(), Some("y"));
}
