//! Parses `client-output-buffer-limit` in Redis' syntax: groups of `<class> <hard limit> <soft
//! limit> <soft seconds>`.

use std::fmt;

/// The limits on a client's pending output. A limit of 0 is disabled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutputLimit {
    /// The client is disconnected as soon as its pending output exceeds this.
    pub hard_bytes: u64,
    /// The client is disconnected once its pending output has exceeded this for `soft_seconds`.
    pub soft_bytes: u64,
    /// How long the soft limit may be exceeded.
    pub soft_seconds: u64,
}

/// The output limits for each class of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutputLimits {
    /// The output buffer limit of Redis' `normal` client class, which applies to replies.
    pub normal: OutputLimit,
    /// The lag at which a Redis replica is disconnected. Only the hard limit applies.
    pub replica: OutputLimit,
    /// The output limit for pub/sub messages and CLIENT TRACKING invalidations.
    pub pubsub: OutputLimit,
}

impl Default for OutputLimits {
    fn default() -> OutputLimits {
        let none = OutputLimit::default();
        let pubsub = OutputLimit { hard_bytes: 32 << 20, ..none };
        OutputLimits { normal: none, replica: none, pubsub }
    }
}

impl OutputLimits {
    /// Returns these limits with the classes named in `text` replaced, or Redis' error text if
    /// `text` is invalid.
    pub fn with(mut self, text: &str) -> Result<OutputLimits, &'static str> {
        let words: Vec<String> = text.split_whitespace().map(str::to_ascii_lowercase).collect();
        let (groups, []) = words.as_chunks::<4>() else {
            return Err("Wrong number of arguments in buffer limit configuration.");
        };
        for [class, hard, soft, seconds] in groups {
            let limit = match class.as_str() {
                "normal" => &mut self.normal,
                "replica" | "slave" => &mut self.replica,
                "pubsub" => &mut self.pubsub,
                _ => return Err("Invalid client class specified in buffer limit configuration."),
            };
            let (Some(hard_bytes), Some(soft_bytes), Ok(soft_seconds)) =
                (bytes(hard), bytes(soft), seconds.parse())
            else {
                return Err(
                    "Error in hard, soft or soft_seconds setting in buffer limit configuration.",
                );
            };
            *limit = OutputLimit { hard_bytes, soft_bytes, soft_seconds };
        }
        Ok(self)
    }
}

/// Parses a size with Redis' units.
fn bytes(word: &str) -> Option<u64> {
    let (number, unit) = word.split_at(word.bytes().take_while(u8::is_ascii_digit).count());
    let factor = match unit {
        "" | "b" => 1,
        "k" => 1_000,
        "kb" => 1 << 10,
        "m" => 1_000_000,
        "mb" => 1 << 20,
        "g" => 1_000_000_000,
        "gb" => 1 << 30,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(factor)
}

impl fmt::Display for OutputLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.hard_bytes, self.soft_bytes, self.soft_seconds)
    }
}

impl fmt::Display for OutputLimits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "normal {} slave {} pubsub {}", self.normal, self.replica, self.pubsub)
    }
}

#[test]
fn named_classes_change_and_mistakes_are_refused() {
    let with = |text| OutputLimits::default().with(text).map(|limits| limits.to_string());
    let expected = "normal 1048576 2000 3 slave 4 0 0 pubsub 33554432 0 0";
    assert_eq!(with("NORMAL 1MB 2k 3 replica 4b 0 0").as_deref(), Ok(expected));
    for text in ["normal 1 2", "master 0 0 0", "normal 1x 0 0", "normal 0 0 -1", "pubsub é 0 0"] {
        assert!(with(text).is_err(), "{text}");
    }
    assert!(with("normal 99999999999999gb 0 0").is_err());
}
