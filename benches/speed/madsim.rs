//! The job on madsim: nodes with endpoints of its own network, which keeps no history.

use std::net::SocketAddr;
use std::time::Duration;

use madsim::net::Endpoint;
use madsim::runtime::{Handle, Runtime};
use madsim::time::{sleep, timeout};

use super::native::Job;

const QUESTION: u64 = 1;
const ANSWER: u64 = 2;

/// Does the job in the world of a seed.
pub fn run(job: Job, seed: u64) {
    let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
    runtime.block_on(async move {
        let handle = Handle::current();
        let address: SocketAddr = "10.0.0.1:1".parse().expect("it is an address");
        let server = handle.create_node().name("server").ip(address.ip()).build();
        server.spawn(async move {
            let endpoint = Endpoint::bind(address).await.expect("the port is free");
            let mut number = [0; 8];
            while let Ok((_, client)) = endpoint.recv_from(QUESTION, &mut number).await {
                let answer = u64::from_le_bytes(number) + 1;
                endpoint.send_to(client, ANSWER, &answer.to_le_bytes()).await.expect("there is a way back");
            }
        });
        sleep(Duration::from_millis(10)).await;
        let clients: Vec<_> = (0..job.clients)
            .map(|client| {
                let node = handle.create_node().ip([10, 0, 1, client as u8].into()).build();
                node.spawn(ask(job, address))
            })
            .collect();
        for client in clients {
            client.await.expect("it gets all its answers");
        }
    });
}

async fn ask(job: Job, server: SocketAddr) {
    let endpoint = Endpoint::bind("0.0.0.0:0").await.expect("there are free ports");
    let mut answer = [0; 8];
    for number in 0..u64::from(job.questions) {
        endpoint.send_to(server, QUESTION, &number.to_le_bytes()).await.expect("there is a way");
        let answered = endpoint.recv_from(ANSWER, &mut answer);
        match job.patience {
            None => answered.await,
            Some(patience) => timeout(patience, answered).await.expect("it answers in time"),
        }
        .expect("it answers");
        assert_eq!(u64::from_le_bytes(answer), number + 1);
        if let Some(rest) = job.rest {
            sleep(rest).await;
        }
    }
}
