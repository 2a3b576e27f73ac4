//! Limits the total size of the replies in one EXEC to commands that read no keys. Commands that
//! read keys have separate limits.
//!
//! A short request such as COMMAND DOCS or INFO can return tens of kilobytes, and all replies of an
//! EXEC are in memory together.

use std::borrow::Cow;

use resp::Reply;

/// The maximum memory, per EXEC, for the replies of commands that read no keys, such as INFO.
const BYTES_MAX: usize = 64 << 20;

pub(super) const TOO_LARGE: Reply = Reply::Error(Cow::Borrowed(
    "ERR the replies of this transaction are too large; queue fewer commands",
));

/// The remaining budget of one EXEC.
#[derive(Debug)]
pub(super) struct ReplyBudget {
    left_bytes: usize,
}

impl Default for ReplyBudget {
    fn default() -> ReplyBudget {
        ReplyBudget { left_bytes: BYTES_MAX }
    }
}

impl ReplyBudget {
    /// Charges a reply to the budget and returns it, or returns an error if it does not fit.
    pub fn take(&mut self, reply: Reply) -> Reply {
        match self.left_bytes.checked_sub(reply.memory_bytes()) {
            Some(left) => {
                self.left_bytes = left;
                reply
            }
            None => TOO_LARGE,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_oversized_reply_is_an_error_and_smaller_ones_still_fit() {
        let long = || Reply::Array(vec![Reply::bulk(vec![1; BYTES_MAX / 3])]);
        let mut budget = ReplyBudget::default();
        for _ in 0..2 {
            assert_eq!(budget.take(long()), long());
        }
        assert_eq!(budget.take(long()), TOO_LARGE);
        let pairs = || Reply::Map(vec![(Reply::bulk("key"), Reply::Integer(1))]);
        assert_eq!(budget.take(pairs()), pairs());
        assert_eq!(budget.take(Reply::OK), Reply::OK);
        let all: usize = (0..).take_while(|_| budget.take(pairs()) != TOO_LARGE).count();
        assert!(all > 1000, "{all}");
    }
}
