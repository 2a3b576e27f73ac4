//! Redis' files in its `dir`, beside the node's own directory.
//!
//! The node records the hash of each such file that it has found at its first start (an *original*) or has
//! written itself. Any other file may hold writes that the node lacks, so it is never replaced, and the node
//! does not start beside it. A file is recorded before it gets its name, and an original is linked into
//! `redis-original-*` before it loses its name, so a crash at any point is safe.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};

use crate::store::{RealFile, SmallFile};

/// The name of the [`Record`] in the node's directory.
const RECORD: &str = "redis-files.json";

/// Where Redis keeps its data.
#[derive(Clone, Debug)]
pub struct RedisFiles {
    /// The directive `dir`, as an absolute path.
    pub dir: PathBuf,
    /// The directive `dbfilename`.
    pub dump: String,
    /// The directive `appenddirname`.
    pub append_dir: String,
    /// The directive `appendfilename`.
    pub append_file: String,
    /// The directive `appendonly`.
    pub is_append_only: bool,
    /// The permissions of a new file.
    pub mode: u32,
}

/// Identifies a file by its content, because copying a volume changes times and inodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    /// The path below `dir`.
    name: PathBuf,
    blake3: String,
}

impl Fingerprint {
    /// Returns `None` if there is no such file.
    fn of(dir: &Path, name: &Path) -> anyhow::Result<Option<Fingerprint>> {
        let (path, mut hasher) = (dir.join(name), blake3::Hasher::new());
        match File::open(&path).and_then(|file| hasher.update_reader(file).map(drop)) {
            Ok(()) => {
                Ok(Some(Fingerprint { name: name.into(), blake3: hasher.finalize().to_string() }))
            }
            Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    fn is_in(&self, dir: &Path) -> anyhow::Result<bool> {
        Ok(Fingerprint::of(dir, &self.name)?.as_ref() == Some(self))
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Record {
    originals: Vec<Fingerprint>,
    written: Vec<Fingerprint>,
    /// The `appendfilename` of the last start, if `appendonly` was `yes`.
    append_file: Option<String>,
}

impl Record {
    fn read(node_dir: &Path) -> anyhow::Result<Record> {
        let path = node_dir.join(RECORD);
        let Some(bytes) = RealFile::new(&path).read()? else { return Ok(Record::default()) };
        serde_json::from_slice(&bytes)
            .with_context(|| format!("{} is damaged; remove it", path.display()))
    }

    fn write(&self, node_dir: &Path) -> anyhow::Result<()> {
        Ok(RealFile::new(node_dir.join(RECORD)).replace(&serde_json::to_vec(self)?)?)
    }

    fn all(&self) -> impl Iterator<Item = &Fingerprint> {
        self.originals.iter().chain(&self.written)
    }

    /// Links the originals into a directory that no other set of originals has.
    fn keep_originals(&self, dir: &Path) -> anyhow::Result<()> {
        let hash = blake3::hash(&serde_json::to_vec(&self.originals)?).to_string();
        let kept = dir.join(format!("redis-original-{hash:.12}"));
        for original in &self.originals {
            if original.is_in(dir)? {
                let path = kept.join(&original.name);
                let parent = path.parent().unwrap_or(&kept);
                fs::create_dir_all(parent)?;
                link(&dir.join(&original.name), &path)?;
                [parent, &kept, dir].into_iter().try_for_each(sync)?;
                tracing::info!("Redis' original file is kept as {}", path.display());
            }
        }
        Ok(())
    }

    /// Removes the recorded files that are unchanged, except for those with the names `kept`.
    fn remove_outdated(&self, dir: &Path, kept: &[&Path]) -> anyhow::Result<()> {
        for file in self.all().filter(|file| !kept.contains(&file.name.as_path())) {
            if file.is_in(dir)? {
                let path = dir.join(&file.name);
                fs::remove_file(&path)?;
                if let Some(parent) = path.parent().filter(|parent| *parent != dir) {
                    sync(parent)?;
                    // This fails while the directory has other files.
                    let _ = fs::remove_dir(parent);
                }
            }
        }
        Ok(sync(dir)?)
    }
}

impl RedisFiles {
    /// Returns the node's own directory. Servers with different `dbfilename`s can share one `dir`.
    pub fn node_dir(&self) -> PathBuf {
        match self.dump.as_str() {
            "dump.rdb" => self.dir.join("arakoon-node"),
            other => self.dir.join(format!("arakoon-node-{other}.d")),
        }
    }

    /// Returns the names of the append-only files: the parts of Redis 7, and the single file of Redis 6.
    pub fn append_only_files(&self) -> anyhow::Result<Vec<PathBuf>> {
        let (path, prefix) = (self.dir.join(&self.append_dir), format!("{}.", self.append_file));
        let mut names = Vec::new();
        if path.symlink_metadata().is_ok() {
            for entry in
                fs::read_dir(&path).with_context(|| format!("cannot read {}", path.display()))?
            {
                let name = entry?.file_name();
                if format!("{}.", name.display()).starts_with(&prefix) {
                    names.push(Path::new(&self.append_dir).join(name));
                }
            }
        }
        names.sort();
        if self.dir.join(&self.append_file).symlink_metadata().is_ok() {
            names.push(PathBuf::from(&self.append_file));
        }
        Ok(names)
    }

    /// Reads the files that a Redis with these directives would use.
    pub fn fingerprints(&self) -> anyhow::Result<Vec<Fingerprint>> {
        let mut names = if self.is_append_only { self.append_only_files()? } else { Vec::new() };
        names.push(PathBuf::from(&self.dump));
        names.iter().filter_map(|name| Fingerprint::of(&self.dir, name).transpose()).collect()
    }

    /// Records the files from which the node in `node_dir` has been filled.
    pub fn record_originals(node_dir: &Path, originals: Vec<Fingerprint>) -> anyhow::Result<()> {
        Record { originals, ..Record::default() }.write(node_dir)
    }

    /// Fails if another program has written one of the files.
    pub fn check_unchanged(&self) -> anyhow::Result<()> {
        let record = Record::read(&self.node_dir())?;
        let is_unknown = |file: &Fingerprint| record.all().all(|known| known != file);
        let unknown = self.fingerprints()?.into_iter().filter(is_unknown);
        let names: Vec<_> = unknown.map(|file| file.name.display().to_string()).collect();
        if !names.is_empty() {
            bail!(
                "Redis or another program has written {} in {}, so those files and this node may each have \
                 writes that the other lacks. To keep the node's data, move the files away. To load them \
                 instead, move {} away while the node is stopped",
                names.join(", "),
                self.dir.display(),
                self.node_dir().display()
            );
        }
        Ok(())
    }

    /// Records that the append-only file stands for this node's data, even while it does not exist.
    pub(in crate::server) fn claim(&self) -> anyhow::Result<()> {
        let append_file = self.is_append_only.then(|| self.append_file.clone());
        let record = Record::read(&self.node_dir())?;
        if record.append_file == append_file {
            return Ok(());
        }
        Record { append_file, ..record }.write(&self.node_dir())
    }

    /// Fails if the append-only files belong to the node of another `dbfilename`, which may have later writes.
    pub fn check_no_other_node(&self) -> anyhow::Result<()> {
        let (names, own) = (self.append_only_files()?, self.node_dir());
        for entry in fs::read_dir(&self.dir)? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            let is_node = name == "arakoon-node"
                || (name.starts_with("arakoon-node-") && name.ends_with(".d"));
            let other = self.dir.join(name);
            if !is_node || other == own {
                continue;
            }
            // The node of another user cannot be read.
            let record = Record::read(&other).unwrap_or_default();
            let is_owner = record.append_file.as_ref() == Some(&self.append_file)
                || record.all().any(|file| names.contains(&file.name));
            if self.is_append_only && is_owner {
                bail!(
                    "the append-only file belongs to the node in {}, which may have later writes. If \
                     dbfilename has changed, rename that directory to {}. A second server needs its own \
                     appendfilename",
                    other.display(),
                    own.display()
                );
            }
            tracing::warn!(
                "the data in {} belongs to another dbfilename, and is not loaded; to use it, stop this node \
                 and put it in the place of {}",
                other.display(),
                own.display()
            );
        }
        Ok(())
    }

    /// Removes the append-only files, and keeps those that are Redis' originals.
    pub(in crate::server) fn remove_append_only(&self) -> anyhow::Result<()> {
        let record = Record::read(&self.node_dir())?;
        record.keep_originals(&self.dir)?;
        record.remove_outdated(&self.dir, &[Path::new(&self.dump)])
    }

    /// Replaces the RDB file by what `write` produces.
    pub(in crate::server) fn replace(
        &self,
        write: impl FnOnce(&mut File) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let path = self.dir.join(format!("temp-{}.part", self.dump));
        let replace = || {
            remove_if_present(&path)?;
            let mut file = File::create_new(&path)?;
            write(&mut file)?;
            file.set_permissions(Permissions::from_mode(self.mode))?;
            file.sync_all()?;
            self.publish(&path)
        };
        replace().inspect_err(|_| drop(fs::remove_file(&path)))
    }

    fn publish(&self, new: &Path) -> anyhow::Result<()> {
        let (dir, node_dir) = (&self.dir, self.node_dir());
        let content = Fingerprint::of(dir, new)?.context("the new file was removed")?;
        self.check_unchanged()?;
        // With `appendonly yes`, Redis ignores the RDB file, but loads the same content under this name.
        let second_name = self.is_append_only.then(|| Path::new(&self.append_file));
        let names: Vec<&Path> = second_name.into_iter().chain([Path::new(&self.dump)]).collect();
        let named = |name: &&Path| Fingerprint { name: name.into(), ..content.clone() };
        let written: Vec<Fingerprint> = names.iter().map(named).collect();
        let mut record = Record::read(&node_dir)?;
        record.written.extend(written.clone());
        record.write(&node_dir)?;
        record.keep_originals(dir)?;
        second_name.into_iter().try_for_each(|name| link(new, &dir.join(name)))?;
        fs::rename(new, dir.join(&self.dump))?;
        sync(dir)?;
        record.remove_outdated(dir, &names)?;
        Record { originals: Vec::new(), written, ..record }.write(&node_dir)
    }
}

/// Renames the files of a node that has left the mode for Redis' arguments. Nothing renews them any more,
/// so a job that copies them must fail.
pub fn retire(node_dir: &Path) -> anyhow::Result<()> {
    let dir = node_dir.join("..");
    for file in Record::read(node_dir)?.all() {
        if file.is_in(&dir)? {
            let name = file.name.display();
            let retired = format!("outdated-{:.12}-{name}.old", file.blake3).replace('/', "-");
            fs::rename(dir.join(&file.name), dir.join(&retired))
                .with_context(|| format!("cannot rename the outdated {name}; move it away"))?;
            tracing::warn!(
                "renamed {name} to {retired}, because SAVE writes it only in the mode `redis-server`; back \
                 up with `arakoon backup` or `redis-cli --rdb`"
            );
        }
    }
    Ok(())
}

/// Atomically gives a file a second name, or a copy where the file system has no hard links.
fn link(from: &Path, to: &Path) -> io::Result<()> {
    let (from, temporary) = (from.canonicalize()?, to.with_added_extension("part"));
    remove_if_present(&temporary)?;
    if fs::hard_link(&from, &temporary).is_err() {
        fs::copy(&from, &temporary)?;
    }
    sync(&temporary)?;
    fs::rename(&temporary, to)?;
    // A rename does nothing if both names belong to one file.
    remove_if_present(&temporary)
}

fn remove_if_present(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}
