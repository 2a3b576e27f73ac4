//! A backup below a prefix of an S3 bucket. `docs/internals/formats.md` lists what it assumes of
//! the store.
//!
//! | Module | Job |
//! |---|---|
//! | `client` | Sends requests, and repeats them during an outage. |
//! | `conditions` | Makes writes conditional, in the way that the store supports. |
//! | `environment` | Reads the `AWS_*` variables. |
//! | `failure` | Tells which failures can pass, and names the remedy for the others. |
//! | `lock` | Refuses a second writer while the first is alive. |
//! | `no_proxy` | Matches a server against `NO_PROXY`. |
//! | `transfer` | Reads and uploads large objects in parts. |
//! | `transport` | Carries the library's requests over HTTP. |

mod client;
mod conditions;
mod environment;
mod failure;
mod key_files;
mod lock;
mod no_proxy;
mod transfer;
mod transport;

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use object_store::path::Path as Key;
use object_store::{ObjectStore, ObjectStoreExt};
use parking_lot::Mutex;

pub use self::client::Patience;
use self::client::{Client, briefly};
use self::failure::Failure;
pub use self::lock::Lock;
use self::transfer::{Download, Upload};
use super::{MANIFEST, Medium, NewFile, Revision, Storage, StoredFile};

/// A removal that has failed for this long is left to a later commit.
const REMOVAL_PATIENCE: Duration = Duration::from_secs(1);
/// After a removal has failed, none is tried for this multiple of the time that it took.
const REMOVAL_PAUSE_FACTOR: u32 = 10;

/// The parts of `s3://bucket/prefix`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketUrl {
    bucket: String,
    prefix: Key,
}

impl BucketUrl {
    /// Parses what follows `s3://`. The prefix is taken literally, as the AWS tools do.
    pub(super) fn parse(text: &str) -> Result<BucketUrl, String> {
        let (bucket, prefix) = text.split_once('/').unwrap_or((text, ""));
        let is_allowed = |it: char| it.is_ascii_alphanumeric() || "._-".contains(it);
        if !bucket.starts_with(char::is_alphanumeric) || !bucket.chars().all(is_allowed) {
            return Err(
                "does not name a bucket; write s3://BUCKET/PREFIX, and pass the server in \
                 AWS_ENDPOINT_URL and the login in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
                    .to_owned(),
            );
        }
        let key = Key::parse(prefix).ok().filter(|_| !prefix.starts_with('/'));
        let invalid = "has a prefix with a control character, or a part that is empty, `.` or `..`";
        Ok(BucketUrl { bucket: bucket.to_owned(), prefix: key.ok_or(invalid)? })
    }
}

impl fmt::Display for BucketUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.prefix.is_root() { "" } else { "/" };
        write!(f, "s3://{}{slash}{}", self.bucket, self.prefix)
    }
}

/// A prefix that holds a backup.
pub struct Bucket {
    client: Arc<Client>,
    medium: Medium,
    /// Until when no removal is tried, and why the last one failed.
    removal_pause: Mutex<Option<(Instant, String)>>,
}

impl Bucket {
    /// Takes the endpoint and the credentials from the `AWS_*` variables. It sends no request.
    pub fn connect(url: &BucketUrl, patience: Patience) -> anyhow::Result<Bucket> {
        let medium = Medium::Objects { writer: random_word()? };
        Ok(Bucket {
            client: Arc::new(Client::new(url, patience)?),
            medium,
            removal_pause: Mutex::default(),
        })
    }

    /// Fails if another backup is writing here, or if the store could not detect one.
    pub fn lock(&self) -> anyhow::Result<Lock> {
        Lock::acquire(self.client.clone(), random_word()?)
    }
}

fn random_word() -> anyhow::Result<String> {
    let number = getrandom::u64().map_err(|why| anyhow::anyhow!("no random bytes: {why}"))?;
    Ok(format!("{number:016x}"))
}

impl Storage for Bucket {
    fn location(&self) -> &Path {
        Path::new(self.client.location())
    }

    fn medium(&self) -> &Medium {
        &self.medium
    }

    fn list(&self) -> io::Result<Vec<(String, Option<u64>)>> {
        let prefix = self.client.prefix();
        let listed =
            self.client.request_to_bucket(async |s3| s3.list_with_delimiter(Some(prefix)).await)?;
        let objects = listed.objects.into_iter().map(|it| (it.location, Some(it.size)));
        let all = objects.chain(listed.common_prefixes.into_iter().map(|it| (it, None)));
        // A web console represents an empty folder by an object with the prefix's own name.
        let below = all.filter(|(key, _)| key != prefix);
        Ok(below.filter_map(|(key, bytes)| Some((key.filename()?.to_owned(), bytes))).collect())
    }

    fn open(&self, name: &str) -> io::Result<StoredFile> {
        Ok(StoredFile(Arc::new(Download::open(self.client.clone(), name)?)))
    }

    fn open_for_lookups(&self, name: &str) -> io::Result<StoredFile> {
        Ok(StoredFile(Arc::new(Download::open(self.client.clone(), name)?.for_lookups())))
    }

    fn create(&self, name: &str, bytes: u64) -> io::Result<Box<dyn NewFile>> {
        Ok(Box::new(Upload::new(self.client.clone(), name, bytes)))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let key = self.client.key(name);
        let postponed = |reason: &str| io::Error::new(io::ErrorKind::PermissionDenied, reason);
        let mut pause = self.removal_pause.lock();
        if let Some((_, reason)) = pause.as_ref().filter(|(until, _)| Instant::now() < *until) {
            return Err(postponed(reason));
        }
        // Removals may fail or hang for good, which must not keep the log from being saved.
        let began = Instant::now();
        let attempt = || match self.client.once(async |s3| s3.delete(&key).await) {
            Err(Failure::Temporary(reason)) if began.elapsed() > REMOVAL_PATIENCE => {
                Err(Failure::Permanent(reason))
            }
            removed => removed,
        };
        let can_pass = |it: &Failure| !matches!(it, Failure::Missing | Failure::Permanent(_));
        let reason = match briefly(can_pass, attempt) {
            Ok(()) | Err(Failure::Missing) => return Ok(()),
            Err(Failure::Conflict) => "concurrent requests conflict".to_owned(),
            Err(Failure::Temporary(it) | Failure::Refused(it) | Failure::Permanent(it)) => it,
        };
        let error = postponed(&reason);
        *pause = Some((Instant::now() + began.elapsed() * REMOVAL_PAUSE_FACTOR, reason));
        Err(error)
    }

    fn read_manifest(&self) -> io::Result<Option<(Vec<u8>, Revision)>> {
        let read = || self.client.get_once(MANIFEST)?.ok_or(Failure::Missing);
        match self.client.retry(|| briefly(Failure::is_missing, read)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            found => found.map(|(bytes, revision)| Some((bytes.into(), revision))),
        }
    }

    fn replace_manifest(&self, text: &str, old: Option<&Revision>) -> io::Result<Revision> {
        let (client, bytes) = (&self.client, Bytes::copy_from_slice(text.as_bytes()));
        let written = client.retry(|| {
            match client.put_if(MANIFEST, bytes.clone(), old) {
                Ok(revision) => return Ok(Some(revision)),
                Err(Failure::Conflict) => {}
                Err(other) => return Err(other),
            }
            // An earlier attempt may have succeeded without a reply. The text names this writer, so
            // no other writer can have stored it.
            match client.get_once(MANIFEST)? {
                Some((stored, revision)) if stored == bytes => Ok(Some(revision)),
                stored if stored.as_ref().map(|(_, revision)| revision) == old => {
                    Err(conditions::wrongly_rejected())
                }
                _ => Ok(None),
            }
        })?;
        written.ok_or_else(|| io::ErrorKind::AlreadyExists.into())
    }
}
