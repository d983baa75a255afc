//! Simulated files.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Disk, World};

use super::{Files, Result, Syncing};

/// Runs a script on the disk of a simulated host.
pub fn run<T: 'static>(room: Option<usize>, story: Rc<impl AsyncFn(Rc<dyn Files>) -> T + 'static>) -> T {
    let end = Rc::new(RefCell::new(None));
    let mut world = World::new(1);
    let told = end.clone();
    let node = world.add_node("teller", move |node| {
        let (story, told) = (story.clone(), told.clone());
        async move {
            let end = story(Rc::new(node.disk())).await;
            told.replace(Some(end));
        }
    });
    if let Some(bytes) = room {
        world.set_disk_capacity(node, bytes as u64);
    }
    world.run(Duration::from_secs(3600));
    end.take().expect("the story has an end")
}

impl Files for Disk {
    fn write(&self, file: &str, content: &[u8]) -> Result {
        Disk::write(self, file, content.to_vec())
    }

    fn append(&self, file: &str, content: &[u8]) -> Result {
        Disk::append(self, file, content)
    }

    fn write_at(&self, file: &str, at: usize, content: &[u8]) -> Result {
        Disk::write_at(self, file, at, content)
    }

    fn truncate(&self, file: &str, length: usize) -> Result {
        Disk::truncate(self, file, length)
    }

    fn rename(&self, from: &str, to: &str) -> Result {
        Disk::rename(self, from, to)
    }

    fn remove(&self, file: &str) -> Result {
        Disk::remove(self, file)
    }

    fn read(&self, file: &str) -> Vec<u8> {
        Disk::read(self, file)
    }

    fn length(&self, file: &str) -> Option<usize> {
        Disk::length(self, file)
    }

    fn list(&self) -> Vec<String> {
        Disk::list(self)
    }

    fn fsync(&self, file: &str) -> Syncing {
        Box::pin(Disk::fsync(self, file))
    }

    fn sync_directory(&self) -> Syncing {
        Box::pin(Disk::sync_directory(self))
    }
}
