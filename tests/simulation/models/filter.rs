//! The model of a Bloom filter, which starts small and gains several layers.

use std::collections::BTreeSet;

use fastrand::Rng;
use resp::Reply;

use super::Model;
use crate::link::{Request, words};
use crate::sizes::Sizes;

/// The items are the numbers below this one.
const ITEMS: u16 = 200;
/// The first layers are too small to reach their error rate, so a few other items may be found.
const FALSE_POSITIVES_MAX: usize = 3;
const ERROR_RATE: &str = "1e-15";

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Filter(BTreeSet<u16>);

impl Model for Filter {
    const NAME: &str = "filter";
    const DATABASE_FROM_END: usize = 4;
    const FEED: &str = "MAXLEN 9999";
    const INDEX: &str = "ON HASH PREFIX 1 filter: SCHEMA field TAG";

    fn edit(&mut self, key: &str, sizes: &Sizes, rng: &mut Rng) -> Request {
        if rng.u8(..16) == 0 {
            self.0.clear();
            return words(&format!("DEL {key}"));
        }
        let items: Vec<u16> = (0..rng.u8(1..20)).map(|_| rng.u16(..ITEMS)).collect();
        self.0.extend(&items);
        let items: String = items.iter().map(|item| format!(" {item}")).collect();
        let capacity = sizes.filter_capacity;
        words(&format!("BF.INSERT {key} CAPACITY {capacity} ERROR {ERROR_RATE} ITEMS{items}"))
    }

    fn read(key: &str) -> Request {
        let items: String = (0..ITEMS).map(|item| format!(" {item}")).collect();
        words(&format!("BF.MEXISTS {key}{items}"))
    }

    fn matches(&self, _: &str, reply: &Reply) -> bool {
        let Reply::Array(replies) = reply else { return false };
        let found = (0..).zip(replies).filter(|(_, reply)| **reply == Reply::Integer(1));
        let found: BTreeSet<u16> = found.map(|(item, _)| item).collect();
        found.is_superset(&self.0)
            && found.len() - self.0.len() <= FALSE_POSITIVES_MAX.min(self.0.len())
    }
}
