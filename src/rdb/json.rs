//! JSON documents, which Redis stores as values of the module type `ReJSON-RL`.

use bytes::BytesMut;

use super::strings::{put_length, put_string};

/// The module id of `ReJSON-RL` with the encoding version 3.
const ID: u64 = 0x45e2_5238_df91_2c03;

/// Writes the value of a document with the given text.
pub(super) fn put(out: &mut BytesMut, text: &[u8]) {
    put_length(out, ID);
    put_length(out, 5);
    put_string(out, text);
    put_length(out, 0);
}
