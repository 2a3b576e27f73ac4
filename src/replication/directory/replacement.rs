//! Replaces a file so that no reader sees a part of it, and a power cut leaves the old or the new one.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::Path;

/// What happens if the new file cannot get the old one's owner. Only root may give a file away.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// The replacement fails, because the process that reads the file may run as that user.
    Required,
    /// The file then belongs to this process.
    IfAllowed,
}

/// Writes `content` to `path`. An existing file passes on its owner and permissions, and a new one gets `mode`.
pub fn write(path: &Path, content: &[u8], mode: u32, owner: Owner) -> io::Result<()> {
    let directory = std::path::absolute(path)?.with_file_name("");
    fs::create_dir_all(&directory)?;
    let mut builder = tempfile::Builder::new();
    let mut new = builder.permissions(Permissions::from_mode(mode)).tempfile_in(&directory)?;
    if let Ok(old) = fs::metadata(path) {
        let given = fchown(new.as_file(), Some(old.uid()), Some(old.gid()));
        if owner == Owner::Required {
            given?;
        }
        new.as_file().set_permissions(old.permissions())?;
    }
    new.write_all(content)?;
    new.as_file().sync_all()?;
    new.persist(path)?;
    File::open(directory)?.sync_all()
}

#[test]
fn a_file_keeps_its_permissions_and_no_other_is_left() -> io::Result<()> {
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("new/file");
    let mode = || fs::metadata(&path).map(|it| it.mode() & 0o777);
    write(&path, b"one", 0o600, Owner::Required)?;
    assert_eq!(mode()?, 0o600);
    fs::set_permissions(&path, Permissions::from_mode(0o640))?;
    write(&path, b"two", 0o600, Owner::Required)?;
    assert_eq!((mode()?, fs::read(&path)?), (0o640, b"two".to_vec()));
    assert!(write(&directory.path().join("new"), b"", 0o600, Owner::IfAllowed).is_err());
    assert_eq!(fs::read_dir(directory.path())?.count(), 1);
    Ok(())
}
