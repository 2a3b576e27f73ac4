//! The environment variables that change what tests do.

use std::process::Command;
use std::sync::LazyLock;

/// The files that may read a variable, below the repository's root.
const READERS: [&str; 4] = ["src", "tests", "compat", ".ci"];

/// Fails if a variable `ARAKOON_*` is set that no code names. A test would otherwise pass with its
/// defaults, although its caller has asked for more.
pub fn check_variables() {
    static UNKNOWN: LazyLock<Vec<String>> = LazyLock::new(|| {
        let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        names.filter(|name| name.starts_with("ARAKOON_") && is_unknown(name)).collect()
    });
    assert!(UNKNOWN.is_empty(), "no code reads {:?}; see docs/internals/testing.md", *UNKNOWN);
}

fn is_unknown(name: &str) -> bool {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    // A comment has the name bare or in backticks.
    let in_code = format!(r#"(["'${{]|export |=){name}\b"#);
    let search =
        Command::new("grep").args(["-rqIE", &in_code]).args(READERS).current_dir(root).status();
    // Any other result means that the sources are not here.
    search.is_ok_and(|status| status.code() == Some(1))
}

/// Returns the number in an environment variable, or `default` if the variable is not set.
pub fn env_number(variable: &str, default: usize) -> usize {
    check_variables();
    match std::env::var(variable) {
        Ok(text) => text.parse().unwrap_or_else(|_| panic!("{variable} must be a number")),
        Err(_) => default,
    }
}

/// Returns how many of a long test's `count` seeds to run: a quarter, or all with `ARAKOON_ALL_SEEDS=1`,
/// which `.ci/run` sets.
pub fn share_of_seeds(count: u64) -> u64 {
    if env_number("ARAKOON_ALL_SEEDS", 0) == 0 { count.div_ceil(4) } else { count }
}

/// Returns the seeds that `ARAKOON_SEEDS` selects, as `FROM..TO` or as a count, or else `0..count`.
pub fn selected_seeds(count: u64) -> std::ops::Range<u64> {
    check_variables();
    let number = |text: &str| text.parse().unwrap_or_else(|_| panic!("{text:?} is not a seed"));
    std::env::var("ARAKOON_SEEDS").map_or(0..count, |text| match text.split_once("..") {
        Some((from, to)) => number(from)..number(to),
        None => 0..number(&text),
    })
}

#[test]
fn only_a_variable_that_no_code_names_is_unknown() {
    // This comment does not make `ARAKOON_SEEDS_OF_NOTHING` known.
    let misspelled = ["ARAKOON", "SEEDS", "OF", "NOTHING"].join("_");
    assert_eq!([is_unknown("ARAKOON_SEEDS"), is_unknown(&misspelled)], [false, true]);
    // Only `.ci/find-server` names this one, as the value of an assignment.
    assert!(!is_unknown(&["ARAKOON", "KVROCKS"].join("_")));
}
