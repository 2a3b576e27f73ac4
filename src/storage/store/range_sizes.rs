//! The estimated sizes of ranges of keys, which the store keeps between the calls of RANDOMKEY.

/// A division of one space's keys into ranges. It only guides random choices, so it may be outdated.
#[derive(Debug, Default)]
pub struct RangeSizes {
    /// The space that was divided.
    pub space: u32,
    /// Its number of keys at the time of the estimate.
    pub keys: u64,
    /// How many further choices may use this estimate.
    pub uses_left: u32,
    /// The lower bound of each range in ascending order, and its estimated number of keys.
    pub ranges: Vec<(Vec<u8>, f64)>,
}
