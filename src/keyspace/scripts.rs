//! Scripts that all nodes know by their names.
//!
//! ```text
//! row:    space 0, tag `S`, SHA1 in hexadecimal digits
//! value:  the script
//! ```

use bytes::Bytes;

use super::{Keyspace, ReadError, View};
use crate::store::StoreError;

const PREFIX: [u8; 5] = [0, 0, 0, 0, b'S'];
const PREFIX_END: [u8; 5] = [0, 0, 0, 0, b'S' + 1];

fn row(name: &[u8]) -> Vec<u8> {
    [&PREFIX, name].concat()
}

impl View<'_> {
    /// The script of this name.
    pub fn script(&self, name: &[u8]) -> Result<Option<Bytes>, ReadError> {
        self.spend(1)?;
        Ok(self.rows.get(&row(name))?)
    }
}

impl Keyspace<'_> {
    /// From now on the script has this name.
    pub fn keep_script(&mut self, name: &[u8], script: &Bytes) {
        self.rows.put(&row(name), script.clone());
    }

    /// No script has a name any more.
    pub fn forget_scripts(&mut self) -> Result<(), StoreError> {
        let mut names = Vec::new();
        self.rows.scan(&PREFIX, Some(&PREFIX_END), false, &mut |row, _| {
            names.push(row.to_vec());
            true
        })?;
        names.iter().for_each(|row| self.rows.delete(row));
        Ok(())
    }
}
