//! Reading what nodes of another version say.

use serde::de::DeserializeOwned;

/// Decodes what may come from an older node. A field that was added since stands at the end and is an
/// `Option`: where the bytes end before it, it is `None`. What a newer node adds is not read.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    /// A message has got so many fields at most since cluster version 0.
    const ADDED_MAX: usize = 2;
    let mut longer = bytes.to_vec();
    for _ in 0..=ADDED_MAX {
        if let Ok((value, rest)) = postcard::take_from_bytes(&longer)
            && (rest.is_empty() || longer.len() == bytes.len())
        {
            return Some(value);
        }
        // How postcard writes `None`.
        longer.push(0);
    }
    None
}
