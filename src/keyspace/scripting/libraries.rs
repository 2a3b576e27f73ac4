//! Libraries of functions, and which function is in which.
//!
//! ```text
//! row:    space 0, tag `B`, the library's name
//! value:  its code
//!
//! row:    space 0, tag `U`, the function's name in lower case
//! value:  flags u8, 0x80 of them if there is a description; the library's name, 0, the function's, 0,
//!         the description
//! ```

use bytes::{BufMut, Bytes, BytesMut};

use super::{Keyspace, ReadError, View};
use crate::store::{RowsMut, StoreError};

const LIBRARY: u8 = b'B';
const FUNCTION: u8 = b'U';
const DESCRIBED: u8 = 0x80;

/// A function of a library.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Function {
    /// As it was registered; it is found in any case. Without a byte 0.
    pub name: Bytes,
    /// What its author says of it.
    pub description: Option<Bytes>,
    /// Below 0x80. What they mean is not the keyspace's business.
    pub flags: u8,
}

fn row(tag: u8, name: &[u8]) -> Vec<u8> {
    [&[0, 0, 0, 0, tag], name].concat()
}

fn function_row(name: &[u8]) -> Vec<u8> {
    row(FUNCTION, &name.to_ascii_lowercase())
}

impl Function {
    fn encode(&self, library: &[u8]) -> Bytes {
        let mut out = BytesMut::new();
        out.put_u8(self.flags | if self.description.is_some() { DESCRIBED } else { 0 });
        out.put_slice(library);
        out.put_u8(0);
        out.put_slice(&self.name);
        out.put_u8(0);
        out.put_slice(self.description.as_deref().unwrap_or_default());
        out.freeze()
    }

    /// The library's name and the function.
    fn decode(row: &Bytes) -> Result<(Bytes, Function), StoreError> {
        let damaged = || StoreError::Damaged("a function's row is cut short".to_owned());
        let (flags, names) = row.split_first().ok_or_else(damaged)?;
        let mut parts = names.splitn(3, |byte| *byte == 0);
        let (Some(library), Some(name), Some(description)) =
            (parts.next(), parts.next(), parts.next())
        else {
            return Err(damaged());
        };
        let described = flags & DESCRIBED != 0;
        let function = Function {
            name: row.slice_ref(name),
            description: described.then(|| row.slice_ref(description)),
            flags: flags & !DESCRIBED,
        };
        Ok((row.slice_ref(library), function))
    }
}

impl View<'_> {
    /// The code of this library.
    pub fn library(&self, name: &[u8]) -> Result<Option<Bytes>, ReadError> {
        self.spend(1)?;
        Ok(self.rows.get(&row(LIBRARY, name))?)
    }

    /// The function with this name in any case, and the name of its library.
    pub fn function(&self, name: &[u8]) -> Result<Option<(Bytes, Function)>, ReadError> {
        self.spend(1)?;
        let found = self.rows.get(&function_row(name))?;
        Ok(found.map(|row| Function::decode(&row)).transpose()?)
    }

    /// Names and codes of all libraries, by name.
    pub fn libraries(&self) -> Result<Vec<(Bytes, Bytes)>, ReadError> {
        self.all_of(LIBRARY)
    }

    /// All functions by name, each with that of its library.
    pub fn functions(&self) -> Result<Vec<(Bytes, Function)>, ReadError> {
        let rows = self.all_of(FUNCTION)?;
        Ok(rows.iter().map(|(_, row)| Function::decode(row)).collect::<Result<_, _>>()?)
    }

    fn all_of(&self, tag: u8) -> Result<Vec<(Bytes, Bytes)>, ReadError> {
        let (first, end) = (row(tag, b""), row(tag + 1, b""));
        let (mut found, mut spent) = (Vec::new(), Ok(()));
        self.rows.scan(&first, Some(&end), false, &mut |row, value| {
            spent = self.spend(1).and_then(|()| self.spend_from_v2(value.len() as u64 / 1024));
            found.push((Bytes::copy_from_slice(&row[first.len()..]), value.clone()));
            spent.is_ok()
        })?;
        spent.map(|()| found)
    }
}

impl Keyspace<'_> {
    /// Adds a library. Neither it nor one of its functions may be there.
    pub fn put_library(&mut self, name: &[u8], code: &Bytes, functions: &[Function]) {
        self.rows.put(&row(LIBRARY, name), code.clone());
        for function in functions {
            self.rows.put(&function_row(&function.name), function.encode(name));
        }
    }

    /// Removes a library with its functions, if it is there.
    pub fn delete_library(&mut self, name: &[u8]) -> Result<(), StoreError> {
        let functions = self.view().functions().map_err(ReadError::of_unlimited)?;
        for (_, function) in functions.iter().filter(|(library, _)| library == name) {
            self.rows.delete(&function_row(&function.name));
        }
        self.rows.delete(&row(LIBRARY, name));
        Ok(())
    }

    /// Removes all libraries.
    pub fn delete_libraries(&mut self) -> Result<(), StoreError> {
        for tag in [LIBRARY, FUNCTION] {
            let names = self.view().all_of(tag).map_err(ReadError::of_unlimited)?;
            names.iter().for_each(|(name, _)| self.rows.delete(&row(tag, name)));
        }
        Ok(())
    }
}
