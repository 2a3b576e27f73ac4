//! Makes writes conditional, in the way that the store supports.

use std::io;

use anyhow::bail;
use bytes::Bytes;
use object_store::{PutMode, UpdateVersion};

use super::client::Client;
use super::failure::Failure;
use crate::backup::storage::{LOCK, Revision};

/// What a user can do about a store whose conditional writes do not work.
pub const REMEDY: &str = "If the store lacks conditional writes (If-Match and If-None-Match), set \
    AWS_CONDITIONAL_PUT=disabled, and never run two backups to one prefix";
const WRONGLY_REJECTED: &str = "the store rejects a write whose condition holds";
/// How often each form of a condition is tried. A lost reply can make a right condition fail.
const PROBE_ROUNDS: usize = 3;

/// How a store takes the condition of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conditions {
    /// `If-Match` has the ETag in quotes, as HTTP specifies.
    Quoted,
    /// `If-Match` has the bare ETag, as some releases of Ceph require.
    Unquoted,
    /// The object is read and compared just before the write, which leaves a race.
    Unsupported,
}

/// Returns the failure of a write that was rejected although its condition held.
pub fn wrongly_rejected() -> Failure {
    Failure::Refused(format!("{WRONGLY_REJECTED}. {REMEDY}"))
}

impl Client {
    /// Makes one attempt to write a small object that has the revision `old`, or does not exist.
    pub(crate) fn put_if(
        &self,
        name: &str,
        bytes: Bytes,
        old: Option<&Revision>,
    ) -> Result<Revision, Failure> {
        let if_match = |e_tag| PutMode::Update(UpdateVersion { e_tag: Some(e_tag), version: None });
        let conditions = *self.conditions.lock();
        let mode = match (conditions, old) {
            (Conditions::Unsupported, _) => {
                match self.get_once(name)?.map(|(_, revision)| revision).as_ref() == old {
                    true => PutMode::Overwrite,
                    false => return Err(Failure::Conflict),
                }
            }
            (_, None) => PutMode::Create,
            (Conditions::Quoted, Some(old)) => if_match(format!("\"{}\"", old.0)),
            (Conditions::Unquoted, Some(old)) => if_match(old.0.clone()),
        };
        self.put_once(name, bytes, mode)
    }

    /// Writes `content` to the lock, and finds out with it how the store takes conditions. Fails
    /// unless a right condition lets a write pass, and a wrong one does not.
    pub(crate) fn probe_conditions(&self, content: &Bytes) -> anyhow::Result<()> {
        let overwrite = || self.put_once(LOCK, content.clone(), PutMode::Overwrite);
        if *self.conditions.lock() == Conditions::Unsupported {
            return Ok(self.retry(overwrite).map(drop)?);
        }
        let passes = |old: Option<&Revision>| match self.put_if(LOCK, content.clone(), old) {
            Err(Failure::Conflict) => Ok(false),
            Err(Failure::Permanent(reason)) if !reason.contains(REMEDY) => {
                Err(Failure::Permanent(format!("{reason}. {REMEDY}")))
            }
            written => written.map(|_| true),
        };
        let finds_form = || -> io::Result<bool> {
            for conditions in [Conditions::Quoted, Conditions::Unquoted].repeat(PROBE_ROUNDS) {
                *self.conditions.lock() = conditions;
                let revision = self.retry(overwrite)?;
                if self.retry(|| passes(Some(&revision)))? {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        if !finds_form()? {
            bail!("{}: {WRONGLY_REJECTED}. {REMEDY}", self.location());
        }
        let other = Revision(format!("{:032}", 0));
        if self.retry(|| passes(None))? || self.retry(|| passes(Some(&other)))? {
            bail!(
                "{}: the store ignores If-Match or If-None-Match on writes, so two backups could \
                 destroy each other's files. {REMEDY}",
                self.location()
            );
        }
        Ok(())
    }
}
