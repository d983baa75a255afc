//! A TCP relay that can keep clients away from a server that listens before it is ready.

use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{io, thread};

/// It listens until the test process ends.
pub(super) struct Relay {
    pub(super) address: SocketAddr,
    admits: Arc<AtomicBool>,
}

impl Relay {
    pub(super) fn to(port: u16) -> Relay {
        let (listener, admits) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::new(AtomicBool::new(true)));
        let relay = Relay { address: listener.local_addr().unwrap(), admits: Arc::clone(&admits) };
        thread::spawn(move || {
            for client in listener.incoming().flatten().filter(|_| admits.load(Ordering::SeqCst)) {
                if let Ok(server) = TcpStream::connect(("127.0.0.1", port)) {
                    forward(&client, &server);
                    forward(&server, &client);
                }
            }
        });
        relay
    }

    /// Decides whether new connections reach the server or are closed.
    pub(super) fn admit(&self, admits: bool) {
        self.admits.store(admits, Ordering::SeqCst);
    }
}

fn forward(from: &TcpStream, to: &TcpStream) {
    let [mut from, mut to] = [from, to].map(|stream| stream.try_clone().unwrap());
    thread::spawn(move || {
        let _ = io::copy(&mut from, &mut to);
        to.shutdown(Shutdown::Both)
    });
}
