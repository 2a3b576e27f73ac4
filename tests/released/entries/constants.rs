//! Pins the integer constants of the code that applies entries. Many are private limits that only a log
//! of gigabytes would reach, so the test reads them from the source.

use std::fs;
use std::path::Path;

/// Adds `NAME: TYPE = VALUE;` for each constant at or below `path`.
fn collect(path: &Path, constants: &mut Vec<String>) {
    if let Ok(entries) = fs::read_dir(path) {
        entries.for_each(|entry| collect(&entry.expect("list the source").path(), constants));
    } else if path.extension().is_some_and(|it| it == "rs") {
        let source = fs::read_to_string(path).expect("read the source");
        let code = source.lines().filter(|line| !line.trim_start().starts_with("//"));
        constants.extend(code.filter_map(|line| Some(line.split_once("const ")?.1.to_owned())));
    }
}

#[test]
fn the_released_constants_keep_their_values() {
    let mut constants = Vec::new();
    collect(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src/state"), &mut constants);
    // Several files can have the same constant, so each is matched only once.
    let is_gone = |line: &&str| {
        constants.iter().position(|it| it == line).map(|at| constants.swap_remove(at)).is_none()
    };
    let pinned = include_str!("../../fixtures/entries/constants.txt").lines();
    let gone: Vec<_> = pinned.filter(is_gone).collect();
    assert!(
        gone.is_empty(),
        "These constants have changed: {gone:#?}\nIf one decides what an entry does, keep it for the \
         released cluster versions. Otherwise edit tests/fixtures/entries/constants.txt."
    );
}
