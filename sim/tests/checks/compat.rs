//! Code written against earlier versions of the API.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{ConnectError, Message, World};

struct Ping;

impl Message for Ping {}

#[test]
#[allow(non_upper_case_globals, reason = "the former unit struct is now a constant")]
fn connect_error_is_still_a_value_and_a_pattern() {
    let mut world = World::new(1);
    let server = world.add_node("server", |_| async {});
    let error = Rc::new(Cell::new(None));
    let shared = error.clone();
    world.add_node("client", move |node| {
        let error = shared.clone();
        async move { error.set(node.connect::<Ping, Ping>(server, "unbound").await.err()) }
    });
    world.run(Duration::from_secs(1));

    assert_eq!(error.get(), Some(ConnectError));
    assert!(matches!(error.get(), Some(ConnectError)));
    assert_eq!(error.get(), Some(ConnectError::Refused));
}
