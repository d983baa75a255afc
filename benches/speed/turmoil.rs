//! The job on turmoil: hosts with sockets of its own network, and a clock that ticks.

use std::time::Duration;

use turmoil::Builder;
use turmoil::net::UdpSocket;

use super::native::Job;

const PORT: u16 = 1;

/// Does the job in the world of a seed.
pub fn run(job: Job, seed: u64) {
    let mut world = Builder::new()
        .rng_seed(seed)
        .simulation_duration(Duration::from_secs(1 << 30))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(2))
        .build();
    world.host("server", || async {
        let socket = UdpSocket::bind(("0.0.0.0", PORT)).await?;
        let mut number = [0; 8];
        loop {
            let (_, client) = socket.recv_from(&mut number).await?;
            let answer = u64::from_le_bytes(number) + 1;
            socket.send_to(&answer.to_le_bytes(), client).await?;
        }
    });
    for client in 0..job.clients {
        world.client(format!("client {client}"), async move {
            let socket = UdpSocket::bind(("0.0.0.0", PORT)).await?;
            let mut answer = [0; 8];
            for number in 0..u64::from(job.questions) {
                socket.send_to(&number.to_le_bytes(), ("server", PORT)).await?;
                let answered = socket.recv_from(&mut answer);
                match job.patience {
                    None => answered.await?,
                    Some(patience) => tokio::time::timeout(patience, answered).await??,
                };
                assert_eq!(u64::from_le_bytes(answer), number + 1);
                if let Some(rest) = job.rest {
                    tokio::time::sleep(rest).await;
                }
            }
            Ok(())
        });
    }
    world.run().expect("all clients get their answers");
}
