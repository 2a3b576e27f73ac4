//! Pins the values of the integer constants of the code that applies entries. Many are private
//! limits that only a log of gigabytes would reach, so the test computes them from the source.
//!
//! A pin is a line `FILE NAME TYPE VALUE`. A constant may change either its file or its name.

use std::fs;
use std::path::Path;

/// The binary operators, from the lowest precedence to the highest.
const OPERATORS: [&str; 6] = [" | ", " << ", " + ", " - ", " * ", " / "];

/// Returns the name, type and expression of each integer constant.
fn declarations(source: &str) -> impl Iterator<Item = [&str; 3]> {
    source.lines().filter(|line| !line.trim_start().starts_with("//")).filter_map(|line| {
        let (name, rest) = line.split_once("const ")?.1.split_once(": ")?;
        let (kind, expression) = rest.strip_suffix(';')?.split_once(" = ")?;
        kind.starts_with(['u', 'i']).then_some([name, kind, expression])
    })
}

/// Computes an expression of literals and of the constants in `source`.
fn evaluate(text: &str, source: &str) -> Option<i128> {
    // A split inside parentheses fails, because its halves are no expressions.
    let split = |(at, operator): (usize, &str)| {
        let left = evaluate(&text[..at], source)?;
        let right = evaluate(&text[at + operator.len()..], source)?;
        match operator.trim() {
            "|" => Some(left | right),
            "<<" => left.checked_shl(right.try_into().ok()?),
            "+" => left.checked_add(right),
            "-" => left.checked_sub(right),
            "*" => left.checked_mul(right),
            _ => left.checked_div(right),
        }
    };
    let mut splits = Vec::from_iter(OPERATORS.iter().flat_map(|sign| text.rmatch_indices(sign)));
    // `*` and `/` have the same precedence, and the rounding makes their order matter.
    let products = splits.partition_point(|(_, sign)| !sign.contains(['*', '/']));
    splits[products..].sort_by_key(|(at, _)| text.len() - at);
    splits.into_iter().find_map(split).or_else(|| match text.as_bytes() {
        [b'(', .., b')'] => evaluate(&text[1..text.len() - 1], source),
        [b'b', b'\'', byte, b'\''] => Some((*byte).into()),
        [b'0', b'x', ..] => i128::from_str_radix(&text[2..].replace('_', ""), 16).ok(),
        [b'-' | b'0'..=b'9', ..] => text.replace('_', "").parse().ok(),
        _ => evaluate(declarations(source).find(|[name, ..]| *name == text)?[2], source),
    })
}

/// Returns the pins for one file. An expression that cannot be computed stands for its value.
fn pins_of(file: &str, source: &str) -> Vec<String> {
    let pin = |[name, kind, expression]: [&str; 3]| match evaluate(expression, source) {
        Some(value) => format!("{file} {name} {kind} {value}"),
        None => format!("{file} {name} {kind} {expression}"),
    };
    declarations(source).map(pin).collect()
}

fn collect(root: &Path, path: &Path, pins: &mut Vec<String>) {
    if let Ok(entries) = fs::read_dir(path) {
        entries.for_each(|entry| collect(root, &entry.expect("list the source").path(), pins));
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let file = path.strip_prefix(root).expect("a path below the root").to_string_lossy();
        pins.extend(pins_of(&file, &fs::read_to_string(path).expect("read the source")));
    }
}

/// Returns the pins that no current constant satisfies. Each constant satisfies at most one.
fn broken(pinned: &str, current: &[String]) -> Vec<String> {
    let mut pins: Vec<Vec<_>> = pinned.lines().map(|pin| pin.splitn(3, ' ').collect()).collect();
    let mut current: Vec<Vec<_>> = current.iter().map(|pin| pin.splitn(3, ' ').collect()).collect();
    let mut take = |pin: &[&str], columns: &[usize]| {
        let found = current.iter().position(|other| columns.iter().all(|&at| other[at] == pin[at]));
        found.map(|at| current.swap_remove(at)).is_some()
    };
    let (file, name, value) = (0, 1, 2);
    pins.retain(|pin| !take(pin, &[file, name, value]));
    let mut changed: Vec<_> = pins.extract_if(.., |pin| take(pin, &[file, name])).collect();
    pins.retain(|pin| !take(pin, &[name, value]) && !take(pin, &[file, value]));
    changed.append(&mut pins);
    changed.iter().map(|pin| pin.join(" ")).collect()
}

#[test]
fn the_released_constants_keep_their_values() {
    let (root, mut current) = (Path::new(env!("CARGO_MANIFEST_DIR")).join("src/state"), Vec::new());
    collect(&root, &root, &mut current);
    let broken = broken(include_str!("../../fixtures/entries/constants.txt"), &current);
    assert!(
        broken.is_empty(),
        "These constants have changed: {broken:#?}\nIf one decides what an entry does, keep it for the \
         released cluster versions. Otherwise edit tests/fixtures/entries/constants.txt."
    );
}

#[test]
fn a_pin_survives_a_new_name_file_or_spelling_but_no_new_value() {
    let holds = |file, source| broken("a.rs A u8 16", &pins_of(file, source)).is_empty();
    assert!(holds("a.rs", "const B: u8 = 0x10;"));
    assert!(holds("b.rs", "const B: u8 = 1 << 2;\nconst A: u8 = 11 * (B - 1) / 2;"));
    assert!(!holds("a.rs", "const A: u8 = 17;\nconst B: u8 = 16;"));
    assert!(!holds("a.rs", "const B: u8 = 17;") && !holds("a.rs", "const A: u16 = 16;"));
    assert!(!holds("b.rs", "const B: u8 = 16;"));
}
