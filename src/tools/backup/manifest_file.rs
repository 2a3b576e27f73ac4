//! Reads and writes the stored form of a [`Manifest`].
//!
//! A small manifest is one file. A larger one would make each commit cost more as the backup ages,
//! so its older items move into *lists*, which are files that never change. A new list absorbs the
//! ones before it unless they are larger. N items therefore need about log N lists, and each item is
//! written about log N times.

use std::io::{self, Read};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::encryption::Recipients;
use super::error::{BackupError, at, damaged};
use super::files::Files;
use super::manifest::{
    Chain, Correction, Manifest, Segment, SnapshotFile, is_data_file, list_name,
};
use super::reader::read_file;
use super::storage::{MANIFEST, MANIFEST_BYTES_MAX, Revision, Storage};

const MAGIC: &str = "arakoon-backup";
/// The highest version of the format of all files in a backup. A backup has the lowest version that
/// can describe it, so that earlier releases read it for as long as they can.
const VERSION: u32 = 4;
/// The first version whose manifest is a [`Body`].
const VERSION_WITH_LISTS: u32 = 3;
/// How often a manifest is read while a running backup keeps replacing its lists.
const READS_MAX: u32 = 5;

/// The body of a manifest from version 3 on.
#[derive(Serialize, Deserialize)]
struct Body {
    cluster_id: String,
    cluster_identity: Option<String>,
    writer: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    keep_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Recipients::is_empty")]
    recipients: Recipients,
    lists: Vec<ListFile>,
    /// The items after those of the lists.
    items: Vec<Item>,
}

/// A part of a chain. Items are in the order of the log, so that retention removes only the first
/// ones, and a commit changes only the last ones.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Item {
    Segment(Segment),
    Correction(Correction),
    Snapshot(SnapshotFile),
    /// The other fields of the chain that the preceding items belong to.
    End(Chain),
}

#[derive(Clone, Serialize, Deserialize)]
struct ListFile {
    name: String,
    bytes: u64,
    checksum: u32,
    /// The number of items at the start that are no longer part of the backup.
    skip: usize,
}

struct List {
    file: ListFile,
    /// The items after [`ListFile::skip`].
    items: Vec<Item>,
}

/// A manifest, and how it is stored.
#[derive(Default)]
pub(super) struct Stored {
    pub manifest: Manifest,
    /// The revision and the content of the file, if there is one.
    pub file: Option<(Vec<u8>, Revision)>,
    lists: Vec<List>,
}

/// The result of [`Stored::read`].
pub(super) enum Found {
    Absent,
    /// The file or one of its lists is unusable. The manifest in [`Stored`] is empty.
    Damaged(Stored, BackupError),
    Intact(Stored),
}

impl Stored {
    pub fn read(storage: &dyn Storage) -> Result<Found, BackupError> {
        let (path, mut failed) = (storage.location().join(MANIFEST), None);
        for reads in 1.. {
            let Some(file) = storage.read_manifest().map_err(at(&path))? else { break };
            match decode(storage, &String::from_utf8_lossy(&file.0), &path) {
                Ok((manifest, lists)) => {
                    return Ok(Found::Intact(Stored { manifest, file: Some(file), lists }));
                }
                Err(error @ BackupError::Damaged { .. }) => {
                    if reads == READS_MAX || failed.as_ref() == Some(&file) {
                        let stored = Stored { file: Some(file), ..Stored::default() };
                        return Ok(Found::Damaged(stored, error));
                    }
                    failed = Some(file);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Found::Absent)
    }

    /// Returns whether the file begins like a manifest, even if it is damaged.
    pub fn has_heading(&self) -> bool {
        self.file.as_ref().is_some_and(|(bytes, _)| bytes.starts_with(MAGIC.as_bytes()))
    }

    /// Returns the name and the size of each list.
    pub fn lists(&self) -> impl Iterator<Item = (String, u64)> + '_ {
        self.lists.iter().map(|list| (list.file.name.clone(), list.file.bytes))
    }

    /// Durably replaces the stored manifest. The items from the index `open_from` on may still
    /// change. The earlier ones move into a list if there are more than `items_max`.
    pub fn replace(
        &mut self,
        manifest: Manifest,
        files: &mut Files,
        open_from: u64,
        items_max: usize,
    ) -> Result<(), BackupError> {
        let mut items: Vec<Item> = manifest.chains.iter().flat_map(items_of).collect();
        let mut lists = self.lists_that_begin(&items);
        let listed = |lists: &[List]| lists.iter().map(|list| list.items.len()).sum::<usize>();
        let settled = items[..items.len().saturating_sub(1)]
            .iter()
            .take_while(|item| item.index() < open_from)
            .count();
        if settled > listed(&lists) + items_max {
            while lists.last().is_some_and(|it| it.items.len() < 2 * (settled - listed(&lists))) {
                lists.pop();
            }
            lists.push(List::write(files, items[listed(&lists)..settled].to_vec())?);
        }
        let version = manifest.version().max(if lists.is_empty() { 1 } else { VERSION_WITH_LISTS });
        let body = match version {
            VERSION_WITH_LISTS.. => serde_json::to_string(&Body {
                cluster_id: manifest.cluster_id.clone(),
                cluster_identity: manifest.cluster_identity.clone(),
                writer: manifest.writer.clone(),
                keep_ms: manifest.keep_ms,
                recipients: manifest.recipients.clone(),
                lists: lists.iter().map(|list| list.file.clone()).collect(),
                items: items.split_off(listed(&lists)),
            }),
            _ => serde_json::to_string_pretty(&manifest),
        };
        let body = body.expect("a manifest is plain data");
        let text = format!("{MAGIC} {version} {}\n{body}\n", checksum_of(&body));
        let (path, old) = (files.path(MANIFEST), self.file.as_ref().map(|(_, it)| it));
        let revision = match files.storage.replace_manifest(&text, old) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                return Err(BackupError::Changed(path));
            }
            written => written.map_err(at(&path))?,
        };
        *self = Stored { manifest, file: Some((text.into_bytes(), revision)), lists };
        Ok(())
    }

    /// Returns the stored lists that still hold the first of `items`.
    fn lists_that_begin(&self, mut items: &[Item]) -> Vec<List> {
        let mut kept = Vec::new();
        for List { file, items: listed } in &self.lists {
            let skip = match kept.is_empty() {
                true => listed.iter().position(|item| Some(item) == items.first()),
                false => Some(0),
            };
            let Some(skip) = skip else { continue };
            let Some(rest) = items.strip_prefix(&listed[skip..]) else { break };
            let file = ListFile { skip: file.skip + skip, ..file.clone() };
            kept.push(List { file, items: listed[skip..].to_vec() });
            items = rest;
        }
        kept
    }
}

impl Item {
    fn index(&self) -> u64 {
        match self {
            Item::Segment(segment) => segment.last_index,
            Item::Correction(correction) => correction.index,
            Item::Snapshot(snapshot) => snapshot.index,
            Item::End(chain) => chain.last_index,
        }
    }
}

fn items_of(chain: &Chain) -> Vec<Item> {
    let mut end = chain.clone();
    let mut items: Vec<Item> = end.segments.drain(..).map(Item::Segment).collect();
    items.extend(end.corrections.drain(..).map(Item::Correction));
    items.extend(end.snapshots.drain(..).map(Item::Snapshot));
    items.push(Item::End(end));
    items.sort_by_key(Item::index);
    items
}

/// Returns `None` unless the last item ends a chain.
fn chains_of(items: impl Iterator<Item = Item>) -> Option<Vec<Chain>> {
    let (mut chains, mut open) = (Vec::new(), Chain::default());
    for item in items {
        match item {
            Item::Segment(segment) => open.segments.push(segment),
            Item::Correction(correction) => open.corrections.push(correction),
            Item::Snapshot(snapshot) => open.snapshots.push(snapshot),
            Item::End(end) => {
                let Chain { snapshots, segments, corrections, .. } = std::mem::take(&mut open);
                chains.push(Chain { snapshots, segments, corrections, ..end });
            }
        }
    }
    (open == Chain::default()).then_some(chains)
}

impl List {
    fn write(files: &mut Files, items: Vec<Item>) -> Result<List, BackupError> {
        let content = serde_json::to_vec(&items).expect("a list is plain data");
        let (bytes, checksum) = (content.len() as u64, crc32c::crc32c(&content));
        // In a directory too, the name must differ from those of the lists that this one absorbs.
        let tag = files.new_tag().unwrap_or_else(|| format!("{checksum:08x}-{}", items.len()));
        let name = list_name(items[0].index(), tag);
        files.put(&name, &content)?;
        Ok(List { file: ListFile { name, bytes, checksum, skip: 0 }, items })
    }

    fn read(storage: &dyn Storage, file: ListFile) -> Result<List, BackupError> {
        let (path, mut content) = (storage.location().join(&file.name), Vec::new());
        if !is_data_file(&file.name) {
            return Err(damaged(&path, "the manifest gives it an invalid name"));
        }
        let mut input = read_file(storage, &file.name)?.take(file.bytes.min(MANIFEST_BYTES_MAX));
        input.read_to_end(&mut content).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => damaged(&path, error),
            _ => at(&path)(error),
        })?;
        if crc32c::crc32c(&content) != file.checksum {
            return Err(damaged(&path, "its checksum differs from the manifest's"));
        }
        let items: Vec<Item> = serde_json::from_slice(&content).map_err(|it| damaged(&path, it))?;
        Ok(List { items: items.into_iter().skip(file.skip).collect(), file })
    }
}

fn decode(
    storage: &dyn Storage,
    text: &str,
    path: &Path,
) -> Result<(Manifest, Vec<List>), BackupError> {
    // A transfer or an editor may have changed the line ends, or added a byte order mark.
    let text = text.trim_start_matches('\u{feff}');
    let (heading, body) = text.split_once('\n').unwrap_or((text, ""));
    let [MAGIC, version, checksum] = heading.split_whitespace().collect::<Vec<_>>()[..] else {
        let reason = format!("it does not begin with `{MAGIC}`, a version and a checksum");
        return Err(damaged(path, reason));
    };
    let version = match version.parse::<u32>() {
        Ok(known @ 1..=VERSION) => known,
        Ok(newer) if newer > VERSION => {
            return Err(BackupError::Refused(format!(
                "{} has format version {newer}, but this program reads only up to {VERSION}; use a newer release",
                path.display()
            )));
        }
        _ => return Err(damaged(path, "its version is invalid")),
    };
    if checksum != checksum_of(body) {
        return Err(damaged(path, "its checksum is wrong, so it was truncated or edited"));
    }
    let unfit = || damaged(path, "the files that it lists do not fit together");
    let (manifest, lists) = if version >= VERSION_WITH_LISTS {
        let Body { cluster_id, cluster_identity, writer, keep_ms, recipients, lists, items } =
            serde_json::from_str(body).map_err(|why| damaged(path, why))?;
        if recipients.is_empty() != (version == VERSION_WITH_LISTS) {
            return Err(damaged(path, "its version does not fit its content"));
        }
        let lists = lists.into_iter().map(|file| {
            List::read(storage, file).map_err(|error| match &error {
                BackupError::Io { path, error: cause } if error.is_loss(storage) => {
                    damaged(path, cause)
                }
                _ => error,
            })
        });
        let lists: Vec<List> = lists.collect::<Result<_, _>>()?;
        let listed = lists.iter().flat_map(|list| list.items.iter().cloned());
        let chains = chains_of(listed.chain(items)).ok_or_else(unfit)?;
        (Manifest { cluster_id, cluster_identity, writer, keep_ms, recipients, chains }, lists)
    } else {
        let manifest: Manifest = serde_json::from_str(body).map_err(|why| damaged(path, why))?;
        if version != manifest.version() {
            return Err(damaged(path, "its version does not fit its content"));
        }
        (manifest, Vec::new())
    };
    if manifest.is_consistent() { Ok((manifest, lists)) } else { Err(unfit()) }
}

/// Returns the CRC32C of the lines of `body`, each without the blanks around it.
fn checksum_of(body: &str) -> String {
    let append = |checksum, line: &str| crc32c::crc32c_append(checksum, line.trim().as_bytes());
    format!("{:08x}", body.lines().fold(0, append))
}
