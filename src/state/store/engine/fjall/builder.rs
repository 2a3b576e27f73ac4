//! Writes a table, and syncs it in the slices of the disk budget.
//!
//! Any thread may continue a merge, but lsm-tree's writer is not `Send`. So a thread of its own
//! holds it. That thread works only while the caller waits, so the budget counts its time.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, Sender};
use std::{mem, thread};

use lsm_tree::InternalValue;
use lsm_tree::table::Writer;

use super::large_values::ValueWriter;
use super::table::Details;
use super::{guarded, long_keys};
use crate::store::disk_budget::DiskBudget;
use crate::store::engine::runs::format::TableBuilder;
use crate::store::rows::StoreError;

type Reply = Result<(), StoreError>;

struct Batch {
    items: Vec<InternalValue>,
    is_last: bool,
}

pub(super) struct Builder {
    batches: Sender<Batch>,
    replies: Receiver<Reply>,
    /// A second descriptor of the file, because the writer syncs its own only at the end.
    file: File,
    values: ValueWriter,
    budget: DiskBudget,
    items: Vec<InternalValue>,
    bytes: u64,
    sent_bytes: u64,
    synced_bytes: u64,
    long_rows: u32,
}

/// Replies whenever it is ready for a batch. The result is the last reply.
fn write(path: PathBuf, number: u64, batches: &Receiver<Batch>, replies: &Sender<Reply>) -> Reply {
    guarded(|| {
        // A read that misses the cache loads a partition of 4 KiB, not a whole filter or index.
        let mut writer =
            Writer::new(path, number, 0)?.use_partitioned_index().use_partitioned_filter();
        while replies.send(Ok(())).is_ok()
            && let Ok(Batch { items, is_last }) = batches.recv()
        {
            items.into_iter().try_for_each(|item| writer.write(item))?;
            if is_last {
                return writer.finish().map(drop);
            }
        }
        Ok(())
    })
}

fn ended<E>(_: E) -> StoreError {
    StoreError::Engine("fjall: the writer of a table has ended".into())
}

impl Builder {
    pub fn create(path: &Path, number: u64, budget: &DiskBudget) -> Result<Builder, StoreError> {
        let ((batches, received), (reply, replies)) = (mpsc::channel(), mpsc::channel());
        let created = path.to_owned();
        let run = move || reply.send(write(created, number, &received, &reply));
        thread::Builder::new().name("fjall:writer".into()).spawn(run)?;
        replies.recv().map_err(ended)??;
        Ok(Builder {
            batches,
            replies,
            file: File::open(path)?,
            values: ValueWriter::new(path),
            budget: budget.clone(),
            items: Vec::new(),
            bytes: 0,
            sent_bytes: 0,
            synced_bytes: 0,
            long_rows: 0,
        })
    }

    fn send(&mut self, is_last: bool) -> Reply {
        self.sent_bytes = self.bytes;
        self.batches.send(Batch { items: mem::take(&mut self.items), is_last }).map_err(ended)?;
        self.replies.recv().map_err(ended)?
    }
}

impl TableBuilder for Builder {
    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn push(&mut self, row: &[u8], value: Option<&[u8]>) -> Result<(), StoreError> {
        self.items.push(match self.values.take(row, value.unwrap_or_default())? {
            Some(pointer) => pointer,
            None => guarded(|| Ok(long_keys::encode(row, value, self.long_rows)))?,
        });
        self.long_rows += u32::from(long_keys::is_long(row));
        self.bytes += (row.len() + value.map_or(0, <[u8]>::len)) as u64;
        if self.bytes >= self.sent_bytes + DiskBudget::SLICE_BYTES_MIN {
            self.send(false)?;
            if self.bytes >= self.synced_bytes + self.budget.slice_bytes() {
                self.synced_bytes = self.bytes;
                self.values.sync()?;
                self.file.sync_data()?;
            }
        }
        Ok(())
    }

    fn finish(mut self: Box<Self>) -> Result<Vec<u8>, StoreError> {
        self.values.sync()?;
        self.send(true)?;
        let details = Details::of(&self.file, self.long_rows, self.values.bytes)?;
        Ok(postcard::to_stdvec(&details).expect("a vector takes any length"))
    }
}
