//! Lets root write into the directory of a node or a backup without taking it away from its service.
//!
//! The process takes the owner's user and group as its effective ones, so all that it creates belongs to them, even
//! if it is killed. It keeps root's capabilities, so it still reads root's files and binds any port. Linux has these
//! credentials for each thread, and a new thread inherits them.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::Context;
use rustix::process::{Gid, Uid, geteuid, getgid, getuid};
use rustix::thread::{capabilities, set_capabilities, set_thread_res_gid, set_thread_res_uid};

/// The lowest id that `useradd` gives to a person.
const FIRST_PERSON: u32 = 1000;

/// If root runs this process, makes the owner of `directory` own the files of this thread and of later ones.
pub fn keep(directory: &Path) -> anyhow::Result<()> {
    if !getuid().is_root() || !geteuid().is_root() {
        return Ok(());
    }
    // The lock belongs to the user that has worked here, and the directory may be anybody's mount point.
    let lock = lock_of(directory);
    let is_used = lock.is_some();
    let Some(model) = lock.or_else(|| nearest(directory)).filter(|it| it.uid() != 0) else {
        return Ok(());
    };
    match act_as(Uid::from_raw(model.uid()), Gid::from_raw(model.gid())) {
        // In a container, root may lack the right. Without a lock, there is no service to harm.
        Err(_) if !is_used => Ok(()),
        result => result.with_context(|| {
            format!(
                "nothing was changed: {} belongs to the user {}, so run this command as that user",
                directory.display(),
                model.uid()
            )
        }),
    }
}

/// Returns the lock file of `directory`. A symbolic link does not count, because it can name anybody's file.
fn lock_of(directory: &Path) -> Option<Metadata> {
    directory.join("lock").symlink_metadata().ok().filter(Metadata::is_file)
}

/// Returns `directory`, or else the one in which it will be created. That one counts only if it belongs to a
/// service, because no person must get root's data.
fn nearest(directory: &Path) -> Option<Metadata> {
    let path = std::path::absolute(directory).ok()?;
    let existing = path.ancestors().find(|it| it.exists())?;
    let users = || std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    existing.metadata().ok().filter(|it| existing == path || is_service(&users(), it.uid()))
}

/// Returns whether `users`, the text of /etc/passwd, has `user` as a system account or one that cannot log in.
fn is_service(users: &str, user: u32) -> bool {
    let own = users.lines().find(|line| line.split(':').nth(2) == Some(&user.to_string()));
    own.is_some_and(|line| {
        user < FIRST_PERSON || line.ends_with("/nologin") || line.ends_with("/false")
    })
}

fn act_as(user: Uid, group: Gid) -> rustix::io::Result<()> {
    let held = capabilities(None)?;
    set_thread_res_gid(getgid(), group, getgid())?;
    // The real user stays root, so the capabilities stay permitted.
    let changed = set_thread_res_uid(Uid::ROOT, user, Uid::ROOT);
    changed.and_then(|()| set_capabilities(None, held)).inspect_err(|_| resume())
}

/// Undoes [`keep`] for this thread. An `exec` would otherwise drop the capabilities.
pub fn resume() {
    if getuid().is_root() {
        // A thread may always return to its real ids.
        let _ = set_thread_res_uid(Uid::ROOT, Uid::ROOT, Uid::ROOT);
        let _ = set_thread_res_gid(getgid(), getgid(), getgid());
    }
}

#[test]
fn a_link_in_place_of_the_lock_does_not_choose_the_owner() {
    let directory = tempfile::tempdir().expect("a directory");
    let (lock, other) = (directory.path().join("lock"), directory.path().join("other"));
    std::fs::write(&other, "").expect("writes");
    std::os::unix::fs::symlink(&other, &lock).expect("links");
    assert!(lock_of(directory.path()).is_none());
    std::fs::rename(&other, &lock).expect("renames");
    assert!(lock_of(directory.path()).is_some());
}

#[test]
fn only_a_system_account_or_one_without_a_shell_is_a_service() {
    let users = "arakoon:x:10001:1000::/var/lib/arakoon:/usr/sbin/nologin\nkv:x:999:999::/:/bin/sh\n\
                 person:x:1000:104::/srv/person:/bin/bash\n";
    assert_eq!(
        [10001, 999, 1000, 5000].map(|it| is_service(users, it)),
        [true, true, false, false]
    );
}
