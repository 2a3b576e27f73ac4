//! The findings with which a node names the likely causes of an incident. `server/diagnosis` has the rules.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A likely cause. Only `client` and `key` need more than the right to run INFO.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    /// The kind of cause, such as `slow_disk`.
    pub cause: String,
    /// The member that has the problem, which need not be the one that reports it.
    pub node: String,
    /// What was measured, in whole sentences.
    pub evidence: String,
    /// What the operator should do.
    pub next_step: String,
    /// The responsible client, in the form of CLIENT LIST.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// The key that is concerned, as [`printable`] text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
}

impl Finding {
    /// Returns the cause and its node, as in `SLOW DISK on n2`.
    pub fn title(&self) -> String {
        format!("{} on {}", self.cause.replace('_', " ").to_uppercase(), self.node)
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: {}", self.title(), self.evidence)?;
        self.client.iter().try_for_each(|client| writeln!(f, "  Client: {client}"))?;
        self.key.iter().try_for_each(|key| writeln!(f, "  Key:    {key}"))?;
        writeln!(f, "  Next:   {}", self.next_step)
    }
}

/// Joins the findings of several nodes, each with the name of the node that reports them. What a node says
/// about itself replaces what others suspect.
pub fn merge(reports: &[(&str, &[Finding])]) -> Vec<Finding> {
    let all = || reports.iter().flat_map(|(name, all)| all.iter().map(|it| (it.node == *name, it)));
    let is_replaced =
        |other: &Finding| all().any(|(is_own, it)| is_own && it.title() == other.title());
    all().filter(|(is_own, it)| *is_own || !is_replaced(it)).map(|(_, it)| it.clone()).collect()
}

/// Returns a client's bytes as text that cannot control a terminal or end a line. It has the escapes that
/// `redis-cli` reads between double quotes.
pub fn printable(bytes: &[u8]) -> String {
    bytes.escape_ascii().to_string()
}

/// Formats a duration with two or three digits.
pub fn duration_text(us: u64) -> String {
    match us {
        ..1000 => format!("{us} us"),
        1000..10_000 => format!("{:.1} ms", us as f64 / 1e3),
        10_000..1_000_000 => format!("{} ms", us / 1000),
        _ => format!("{:.1} s", us as f64 / 1e6),
    }
}
