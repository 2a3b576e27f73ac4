//! Refuses a second writer while the first is alive.
//!
//! A writer keeps changing the manifest, or else the object `lock`. A newcomer that finds a lock
//! watches both, and proceeds only if neither changes, so no two clocks are compared. The lock merely
//! keeps two writers from displacing each other. The backup's safety rests on the conditional
//! writes of the manifest.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

use anyhow::bail;
use bytes::Bytes;
use object_store::{ObjectStoreExt, PutMode};

use super::client::{Client, briefly};
use crate::backup::storage::{LOCK, MANIFEST};

/// The lock is written when neither it nor the manifest was written for this long. An idle backup
/// writes its manifest more often, so the lock then costs no PUT.
const RENEW_AFTER: Duration = Duration::from_secs(8);
/// The least time between two attempts to renew the lock.
const RENEW_PAUSE: Duration = Duration::from_millis(500);
/// A writer that changes nothing for this long has died.
const EXPIRES_AFTER: Duration = Duration::from_secs(12);
const WATCH_EVERY: Duration = Duration::from_millis(500);
/// How long the removal of the lock may delay the exit. A store that hangs keeps it until it expires.
const RELEASE_WITHIN: Duration = Duration::from_secs(5);

/// The lock on a prefix. Dropping it removes the object.
pub struct Lock {
    /// Dropping the sender stops the thread that renews the lock. The receiver reports its end.
    renewing: Option<(Sender<()>, Receiver<()>)>,
}

impl Lock {
    pub(crate) fn acquire(client: Arc<Client>, holder: String) -> anyhow::Result<Lock> {
        wait_until_free(&client)?;
        let content = move |count: u64| Bytes::from(format!("{holder} {count}\n"));
        if let Err(error) = client.probe_conditions(&content(0)) {
            release(&client);
            return Err(error);
        }
        let (stop, stopped) = mpsc::channel();
        let (end, ended) = mpsc::channel();
        let renewer = client.clone();
        std::thread::Builder::new().name("lock".into()).spawn(move || {
            let left = || RENEW_AFTER.saturating_sub(renewer.written_at.lock().elapsed());
            let mut count = 0;
            while stopped.recv_timeout(left().max(RENEW_PAUSE)) == Err(RecvTimeoutError::Timeout) {
                // A lifecycle rule or a displaced writer may have removed the lock.
                if left().is_zero() || renewer.get_once(LOCK) == Ok(None) {
                    count += 1;
                    // The writer's own requests report an outage.
                    let _ = renewer.put_once(LOCK, content(count), PutMode::Overwrite);
                }
            }
            release(&renewer);
            let _ = end.send(());
        })?;
        Ok(Lock { renewing: Some((stop, ended)) })
    }
}

/// A lock that remains only delays the next writer, so a failure is ignored.
fn release(client: &Client) {
    let _ = briefly(|_| true, || client.once(async |s3| s3.delete(&client.key(LOCK)).await));
}

impl Drop for Lock {
    fn drop(&mut self) {
        if let Some((stop, ended)) = self.renewing.take() {
            drop(stop);
            let _ = ended.recv_timeout(RELEASE_WITHIN);
        }
    }
}

fn wait_until_free(client: &Client) -> anyhow::Result<()> {
    let get = |name: &str| client.retry(|| client.get_once(name));
    let read = || get(LOCK)?.map(|lock| get(MANIFEST).map(|it| (lock, it))).transpose();
    let Some(first) = read()? else { return Ok(()) };
    let seconds = EXPIRES_AFTER.as_secs();
    client.note("", &format!("is locked; checking for {seconds} s whether that backup still runs"));
    let began = Instant::now();
    while began.elapsed() < EXPIRES_AFTER {
        if client.patience.pause(WATCH_EVERY).is_some() {
            bail!("interrupted; the backup is as it was before");
        }
        match read()? {
            None => break,
            Some(now) if now == first => {}
            Some(_) => bail!(
                "{}: another backup is writing to this prefix; stop it first, or choose another prefix",
                client.location()
            ),
        }
    }
    Ok(())
}
