//! The fixed parts of a snapshot file, and the encoding of its footer.

use super::{SnapshotBallot, SnapshotError, SnapshotFooter, SnapshotMeta};

/// The format version that this program writes, and the highest that it reads.
pub const VERSION: u32 = 1;

const HEADER_MAGIC: [u8; 8] = *b"ARKAHEAD";
const TAIL_MAGIC: [u8; 8] = *b"DAEHAKRA";

/// The size of the file's header: magic, version u32.
pub(super) const HEADER_BYTES: usize = 12;
/// The size of the trailer at the end of the file: footer length u32, footer checksum u32, magic.
pub(super) const TAIL_BYTES: usize = 16;
/// The size of a block header: compressed length u32, uncompressed length u32, checksum u32.
pub(super) const BLOCK_HEADER_BYTES: usize = 12;
/// A block is closed once its uncompressed rows reach this size.
pub(super) const BLOCK_BYTES: usize = 64 << 10;
/// The largest valid footer.
pub(super) const FOOTER_BYTES_MAX: usize = 128 << 10;

pub(super) fn damaged<T>(what: impl Into<String>) -> Result<T, SnapshotError> {
    Err(SnapshotError::Damaged(what.into()))
}

/// Returns the file's header.
pub(super) fn header() -> [u8; HEADER_BYTES] {
    let mut bytes = [0; HEADER_BYTES];
    bytes[..8].copy_from_slice(&HEADER_MAGIC);
    bytes[8..].copy_from_slice(&VERSION.to_le_bytes());
    bytes
}

/// Checks the magic number and the version in the file's header.
pub(super) fn check_header(bytes: &[u8; HEADER_BYTES]) -> Result<(), SnapshotError> {
    let mut fields = Fields(bytes);
    if fields.array::<8>()? != HEADER_MAGIC {
        return damaged("the header's magic number is wrong");
    }
    match fields.u32()? {
        VERSION => Ok(()),
        version if version > VERSION => Err(SnapshotError::Version(version)),
        version => damaged(format!("invalid format version {version}")),
    }
}

/// Returns the checksum of a block, which covers both length fields and the compressed bytes.
pub(super) fn block_checksum(stored_bytes: u32, raw_bytes: u32, stored: &[u8]) -> u32 {
    let mut lengths = [0; 8];
    lengths[..4].copy_from_slice(&stored_bytes.to_le_bytes());
    lengths[4..].copy_from_slice(&raw_bytes.to_le_bytes());
    crc32c::crc32c_append(crc32c::crc32c(&lengths), stored)
}

/// Encodes the footer, followed by the fixed-size trailer that ends the file.
pub(super) fn encode_footer(footer: &SnapshotFooter) -> Vec<u8> {
    let SnapshotMeta { cluster_id, index, ballot, members, keys, stamp_ms, member_list } =
        &footer.meta;
    let mut bytes = Vec::new();
    let cluster_id_bytes =
        u16::try_from(cluster_id.len()).expect("the writer has checked the length");
    bytes.extend_from_slice(&cluster_id_bytes.to_le_bytes());
    bytes.extend_from_slice(cluster_id.as_bytes());
    bytes.extend_from_slice(&index.to_le_bytes());
    bytes.extend_from_slice(&ballot.round.to_le_bytes());
    bytes.push(ballot.node);
    bytes.extend_from_slice(&ballot.incarnation.to_le_bytes());
    bytes.push(u8::try_from(members.len()).expect("the writer has checked the length"));
    for incarnation in members {
        bytes.extend_from_slice(&incarnation.to_le_bytes());
    }
    for number in [*keys, *stamp_ms, footer.rows, footer.bytes] {
        bytes.extend_from_slice(&number.to_le_bytes());
    }
    bytes.extend_from_slice(&footer.hash);
    bytes.extend_from_slice(&footer.index_offset.to_le_bytes());
    bytes.extend_from_slice(&footer.index_bytes.to_le_bytes());
    bytes.extend_from_slice(&footer.index_checksum.to_le_bytes());
    bytes.extend_from_slice(member_list);
    let footer_bytes = u32::try_from(bytes.len()).expect("the footer's fields are bounded");
    let checksum = crc32c::crc32c(&bytes);
    bytes.extend_from_slice(&footer_bytes.to_le_bytes());
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes.extend_from_slice(&TAIL_MAGIC);
    bytes
}

/// Decodes the trailer at the end of the file, and returns the footer's length and checksum.
pub(super) fn decode_tail(bytes: &[u8; TAIL_BYTES]) -> Result<(usize, u32), SnapshotError> {
    let mut fields = Fields(bytes);
    let (footer_bytes, checksum) = (fields.u32()? as usize, fields.u32()?);
    if fields.array::<8>()? != TAIL_MAGIC {
        return damaged("the tail's magic number is wrong; the file may be truncated");
    }
    if footer_bytes > FOOTER_BYTES_MAX {
        return damaged(format!("the footer is too large: {footer_bytes} bytes"));
    }
    Ok((footer_bytes, checksum))
}

/// Verifies the footer's checksum and decodes the footer.
pub(super) fn decode_footer(bytes: &[u8], checksum: u32) -> Result<SnapshotFooter, SnapshotError> {
    if crc32c::crc32c(bytes) != checksum {
        return damaged("the footer fails its checksum");
    }
    let mut fields = Fields(bytes);
    let cluster_id_bytes = usize::from(u16::from_le_bytes(fields.array()?));
    let Ok(cluster_id) = String::from_utf8(fields.take(cluster_id_bytes)?.to_vec()) else {
        return damaged("the cluster id is not UTF-8");
    };
    let index = fields.u64()?;
    let ballot = SnapshotBallot {
        round: fields.u64()?,
        node: fields.array::<1>()?[0],
        incarnation: fields.u64()?,
    };
    let members = (0..fields.array::<1>()?[0]).map(|_| fields.u64()).collect::<Result<_, _>>()?;
    let (keys, stamp_ms) = (fields.u64()?, fields.u64()?);
    Ok(SnapshotFooter {
        rows: fields.u64()?,
        bytes: fields.u64()?,
        hash: fields.array()?,
        index_offset: fields.u64()?,
        index_bytes: fields.u64()?,
        index_checksum: fields.u32()?,
        // The member list is the rest of the footer, so this field must be read last.
        meta: SnapshotMeta {
            cluster_id,
            index,
            ballot,
            members,
            keys,
            stamp_ms,
            member_list: fields.0.to_vec(),
        },
    })
}

/// A cursor that reads fields from a byte slice, with bounds checks.
pub(super) struct Fields<'a>(pub &'a [u8]);

impl<'a> Fields<'a> {
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], SnapshotError> {
        let Some((taken, rest)) = self.0.split_at_checked(count) else {
            return damaged(format!(
                "a field needs {count} bytes, but only {} are left",
                self.0.len()
            ));
        };
        self.0 = rest;
        Ok(taken)
    }

    pub fn array<const COUNT: usize>(&mut self) -> Result<[u8; COUNT], SnapshotError> {
        let mut array = [0; COUNT];
        array.copy_from_slice(self.take(COUNT)?);
        Ok(array)
    }

    pub fn u32(&mut self) -> Result<u32, SnapshotError> {
        Ok(u32::from_le_bytes(self.array()?))
    }

    pub fn u64(&mut self) -> Result<u64, SnapshotError> {
        Ok(u64::from_le_bytes(self.array()?))
    }
}
