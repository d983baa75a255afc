//! A connection does not allocate after its first messages.

use std::time::Duration;

use fencepost_sim::{Incoming, Message, World};

#[derive(Debug, PartialEq)]
struct Num(u64);
impl Message for Num {}

/// Counts the allocations in a run with this many successful round trips.
fn allocations(questions: u64) -> u64 {
    let measured = allocation_counter::measure(|| {
        let mut world = World::new(1);
        world.add_node("server", |node| async move {
            let inbox = node.bind::<Num, Num>("answers");
            loop {
                if let (client, Incoming::Message(Num(number))) = inbox.recv().await {
                    client.send(Num(number + 1));
                }
            }
        });
        for client in ["one", "other"] {
            world.add_node(client, move |node| async move {
                let server =
                    node.connect::<Num, Num>(node.lookup("server"), "answers").await.expect("it listens");
                for number in 0..questions {
                    server.send(Num(number));
                    let answer = server.recv_within(Duration::from_millis(50)).await;
                    assert_eq!(answer.map(|Num(answer)| answer), Ok(number + 1));
                    node.sleep(Duration::from_millis(number % 3)).await;
                }
            });
        }
        world.run(Duration::from_secs(1 << 20));
    });
    measured.count_total
}

#[test]
fn a_message_allocates_nothing() {
    let (few, many) = (allocations(100), allocations(10_000));
    println!("{few} allocations for 400 messages, {many} for 40,000");
    assert_eq!(many, few);
}
