//! The command table: the rows of all files, found by name.
//!
//! Arity errors, COMMAND and `docs/commands.md` come from here.

use std::sync::OnceLock;

use bytes::Bytes;

use super::spec::Spec;
use super::{
    arakoon, generic, geo, hash, list, scripting, session, set, sorted_set, stream, string,
};

/// All rows but those of subcommands.
pub fn all() -> impl Iterator<Item = &'static Spec> {
    let files = [
        string::values::COMMANDS,
        string::set::COMMANDS,
        string::mset::COMMANDS,
        string::compare::COMMANDS,
        string::counters::COMMANDS,
        string::lcs::COMMANDS,
        string::bits::COMMANDS,
        string::bitfield::COMMANDS,
        hash::fields::COMMANDS,
        hash::expiry::COMMANDS,
        hash::get_set_ex::COMMANDS,
        list::push_pop::COMMANDS,
        list::elements::COMMANDS,
        list::multi_key::COMMANDS,
        set::members::COMMANDS,
        set::algebra::COMMANDS,
        sorted_set::members::COMMANDS,
        sorted_set::ranges::COMMANDS,
        sorted_set::pops::COMMANDS,
        sorted_set::algebra::COMMANDS,
        geo::members::COMMANDS,
        geo::search::COMMANDS,
        string::hyperloglog::COMMANDS,
        stream::entries::COMMANDS,
        stream::deletion::COMMANDS,
        stream::trimming::COMMANDS,
        stream::reading::COMMANDS,
        stream::groups::COMMANDS,
        stream::claims::COMMANDS,
        stream::info::COMMANDS,
        generic::keys::COMMANDS,
        generic::rename_copy::COMMANDS,
        generic::object::COMMANDS,
        generic::dump::COMMANDS,
        arakoon::ranges::COMMANDS,
        arakoon::assertions::COMMANDS,
        generic::expiry::COMMANDS,
        generic::scan::COMMANDS,
        scripting::COMMANDS,
        scripting::functions::COMMANDS,
        generic::sort::COMMANDS,
        session::connection::COMMANDS,
        session::transactions::COMMANDS,
        session::server::COMMANDS,
        session::arakoon::COMMANDS,
        session::administration::COMMANDS,
        session::discovery::COMMANDS,
        session::pubsub::COMMANDS,
    ];
    files.into_iter().flatten()
}

/// All rows; those of subcommands behind their container's.
pub fn all_with_subcommands() -> impl Iterator<Item = &'static Spec> {
    all().flat_map(|spec| std::iter::once(spec).chain(spec.more.subcommands))
}

/// Longest name a command may have, in bytes.
const NAME_BYTES_MAX: usize = 24;
/// A power of two several times the number of commands, so that probing ends soon.
const SLOTS: usize = 1024;

/// A command's place is its slot, the same as long as the process lives; those of subcommands follow.
struct Index {
    /// By the hash of the name, or the next free slot.
    slots: Box<[Option<&'static Spec>]>,
    subcommands: Vec<&'static Spec>,
}

static INDEX: OnceLock<Index> = OnceLock::new();

/// The command with this name in any case.
pub fn find(name: &[u8]) -> Option<&'static Spec> {
    find_place(name).map(|(_, spec)| spec)
}

/// The row of what a call asks for: that of a subcommand, if the command has any.
pub fn find_call(call: &[Bytes]) -> Option<&'static Spec> {
    find(call.first()?).map(|spec| spec.of_call(call))
}

/// A command by its name, or a subcommand by its full one: `get`, `config|get`.
pub fn find_full(name: &[u8]) -> Option<&'static Spec> {
    match name.iter().position(|byte| *byte == b'|') {
        None => find(name),
        Some(at) => find(&name[..at])?.subcommand(&name[at + 1..]),
    }
}

/// As [`find`], with the command's place.
pub fn find_place(name: &[u8]) -> Option<(usize, &'static Spec)> {
    let slots = &INDEX.get_or_init(build_index).slots;
    if name.len() > NAME_BYTES_MAX {
        return None;
    }
    let mut buffer = [0; NAME_BYTES_MAX];
    let lower = &mut buffer[..name.len()];
    lower.copy_from_slice(name);
    lower.make_ascii_lowercase();
    let mut place = hash(lower);
    while let Some(spec) = slots[place % SLOTS] {
        if spec.name.as_bytes() == lower {
            return Some((place % SLOTS, spec));
        }
        place += 1;
    }
    None
}

/// The place of what a call asks for, given its command's, or its own already.
pub fn place_of_call(place: usize, spec: &Spec, args: &[Bytes]) -> usize {
    let asked = spec.of_call(args);
    if std::ptr::eq(asked, spec) {
        return place;
    }
    let subcommands = &INDEX.get_or_init(build_index).subcommands;
    // By name: it may be the other row of a subcommand.
    let at = subcommands.iter().position(|it| it.name == asked.name);
    at.map_or(place, |at| SLOTS + at)
}

/// What has a place.
pub fn at(place: usize) -> Option<&'static Spec> {
    let index = INDEX.get_or_init(build_index);
    match place.checked_sub(SLOTS) {
        None => index.slots[place],
        Some(at) => index.subcommands.get(at).copied(),
    }
}

/// How many places there are.
pub fn places() -> usize {
    SLOTS + INDEX.get_or_init(build_index).subcommands.len()
}

fn build_index() -> Index {
    let mut slots = vec![None; SLOTS].into_boxed_slice();
    for spec in all() {
        assert!(spec.name.len() <= NAME_BYTES_MAX, "the command name {} is too long", spec.name);
        let mut place = hash(spec.name.as_bytes());
        while slots[place % SLOTS].is_some() {
            place += 1;
        }
        slots[place % SLOTS] = Some(spec);
    }
    Index { slots, subcommands: all().flat_map(|spec| spec.more.subcommands).collect() }
}

/// FNV-1a, folded.
fn hash(name: &[u8]) -> usize {
    let hash = name
        .iter()
        .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193));
    (hash ^ (hash >> 16)) as usize
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::spec::{Flag, Values};
    use super::*;
    use crate::command::spec::Kind;

    fn call(line: &str) -> Vec<Bytes> {
        line.split(' ').map(|word| Bytes::from(word.to_owned())).collect()
    }

    #[test]
    fn finds_every_command_in_any_case_and_nothing_else() {
        let mut names = BTreeSet::new();
        for spec in all_with_subcommands() {
            assert!(names.insert(spec.name), "{} is in the table twice", spec.name);
            assert_eq!(spec.name, spec.name.to_ascii_lowercase());
            let found = find_full(spec.name.to_ascii_uppercase().as_bytes());
            assert!(found.is_some_and(|found| std::ptr::eq(found, spec)), "{}", spec.name);
        }
        for name in ["", "ge", "gett", "config|get", "a name far longer than that of any command"] {
            assert!(find(name.as_bytes()).is_none(), "{name:?}");
        }
    }

    #[test]
    fn every_subcommand_has_a_place() {
        let mut seen = BTreeSet::new();
        for container in all() {
            let (place, _) =
                find_place(container.name.as_bytes()).expect("the command is in the table");
            assert!(seen.insert(place));
            for spec in container.more.subcommands {
                assert_eq!(spec.name, format!("{}|{}", container.name, spec.own_name()));
                let args = call(&spec.name.replace('|', " "));
                let place = place_of_call(place, container, &args);
                assert!(place < places() && seen.insert(place), "{}", spec.name);
                assert_eq!(at(place).map(|it| it.name), Some(spec.name));
                assert_eq!(place_of_call(place, spec, &args), place);
            }
        }
        assert!(at(places()).is_none());
    }

    #[test]
    fn rows_state_no_flag_that_is_implied_and_all_in_order() {
        for spec in all_with_subcommands() {
            assert!(spec.flags.is_sorted(), "{}", spec.name);
            let by_node = matches!(spec.kind, Kind::Connection(_));
            assert!(!spec.has(Flag::Write) && !spec.has(Flag::MovableKeys), "{}", spec.name);
            assert!(by_node || !spec.has(Flag::ReadOnly), "{}", spec.name);
        }
    }

    #[test]
    fn commands_of_several_rows_are_not_run_ahead_of_their_turn() {
        // Runs of fast commands are looked up once, by the first name alone.
        let has_one_row =
            |spec: &Spec| spec.more.subcommands.is_empty() && spec.more.other_row.is_none();
        assert!(all().all(|spec| has_one_row(spec) || !spec.has(Flag::Fast)));
    }

    #[test]
    fn every_write_is_bounded() {
        for spec in all_with_subcommands().filter(|spec| spec.is_write()) {
            let wanted = spec.arity.unsigned_abs() as usize;
            let args = vec![Bytes::from_static(b"1"); wanted.max(2)];
            assert_ne!((spec.cost.values)(&args), Values::Many, "{}", spec.name);
        }
    }

    #[test]
    fn keys_of_a_call_are_found() {
        for (line, keys) in [
            ("mset a 1 b 2", &["a", "b"][..]),
            ("ping a", &[]),
            ("get a", &["a"]),
            ("bitop and a b c", &["a", "b", "c"]),
            ("object encoding a", &["a"]),
            ("msetex 2 a 1 b 2 NX x", &["a", "b"]),
            ("msetex 0 a 1", &[]),
            ("msetex x a 1", &[]),
        ] {
            let args = call(line);
            let spec = find_call(&args).expect("the command is in the table");
            assert_eq!(spec.keys_of(&args).collect::<Vec<_>>(), keys, "{line}");
        }
    }
}
