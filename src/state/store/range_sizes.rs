//! The estimated sizes of ranges of keys, which the store keeps between the calls of RANDOMKEY.

/// A division of one space's keys into ranges. It only guides random choices, so it may be outdated.
#[derive(Debug, Default)]
pub struct RangeSizes {
    /// The space, and its number of keys at the time of the estimate.
    pub(crate) space: u32,
    pub(crate) keys: u64,
    /// How many further choices may use this estimate.
    pub(crate) uses_left: u32,
    /// The lower bound of each range in ascending order, and its estimated number of keys.
    pub(crate) ranges: Vec<(Vec<u8>, f64)>,
}
