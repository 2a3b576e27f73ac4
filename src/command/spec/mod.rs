//! What a command is, as data.
//!
//! One row says all that the program has to know of a command: whoever treats some commands
//! differently asks a field of their rows, never their names.

mod category;
mod cost;
mod flag;
mod keys;

use bytes::Bytes;
use resp::Reply;

pub use self::category::{Category, Group};
pub use self::cost::{Cost, Values};
pub use self::flag::{Behaviour, Flag, Tip};
pub use self::keys::{Begin, Find, KeyFlag, KeyFlags, KeySpec, access};
use super::batch;
use super::connection::Connection;
use super::outcome::{Apply, Check, Idle, Read};
use super::parse;
use crate::keyspace::V1;

/// Who runs a command.
#[derive(Clone, Copy)]
pub enum Kind {
    /// The master, on a view of the applied state.
    Read(Read),
    /// Every node, from the log.
    Write {
        /// Before it enters the log.
        check: Check,
        /// When it is applied.
        apply: Apply,
    },
    /// The connection's session, on this node alone.
    Connection(Connection),
}

/// A command, or a subcommand of one.
#[derive(Clone, Copy)]
pub struct Spec {
    /// In lower case. A subcommand's begins with its container's: `config|get`.
    pub name: &'static str,
    /// Number of arguments, the name included; negative: at least as many.
    pub arity: i32,
    /// Who runs it, and how.
    pub kind: Kind,
    /// What its result takes in memory.
    pub cost: Cost,
    /// Which arguments are keys, and what becomes of them.
    pub keys: &'static [KeySpec],
    /// Those that neither its kind nor its keys imply.
    pub flags: &'static [Flag],
    /// The chapter of the documentation.
    pub group: Group,
    /// The version of Redis that introduced it.
    pub since: &'static str,
    /// Its arguments, as `describe::syntax` reads them.
    pub syntax: &'static str,
    /// One sentence.
    pub summary: &'static str,
    /// How long it takes.
    pub complexity: &'static str,
    /// What few commands have.
    pub more: More,
}

/// The row that a call has instead of its command's, if it has one.
pub type OtherRow = fn(&[Bytes]) -> Option<&'static Spec>;

/// What a call waits for; `None`: it does not wait.
pub type WaitsOf = fn(&[Bytes]) -> Option<Waits>;

/// What few commands have.
#[derive(Clone, Copy)]
pub struct More {
    /// What the first argument may ask for, if it says which command it is. Each has a kind, keys and
    /// flags of its own; the container's are for a call without arguments.
    pub subcommands: &'static [Spec],
    /// What the server does differently for it.
    pub behaviours: &'static [Behaviour],
    /// Categories that its flags do not imply; none: that of its group.
    pub categories: &'static [Category],
    /// Where options decide whether a call is a write: the row of one that is not, or is, unlike this row. Its name,
    /// arity and keys are the same but for what is written.
    pub other_row: Option<OtherRow>,
    /// For clients that spread commands over several servers.
    pub tips: &'static [Tip],
    /// Another command does it better.
    pub deprecated: Option<Deprecated>,
    /// The level that a node must know to apply a call, see [`batch`]: above 1 where calls came to mean
    /// something else than in an earlier version.
    pub level: fn(&[Bytes]) -> u8,
    /// The cluster version that introduced the command, or the newest option in the call. Given only the command's
    /// name it returns the command's version. See [`Spec::min_version`].
    pub min_version: fn(&[Bytes]) -> u16,
    /// Of an assertion: refuses one that is malformed before its transaction is run.
    pub assertion: Option<Check>,
    /// Of a write that often finds nothing to do.
    pub idle: Option<Idle>,
    /// Of a command that waits for keys while it finds nothing; without waiting, as in a transaction, it answers
    /// null.
    pub waits: Option<WaitsOf>,
}

/// What a call waits for.
#[derive(Clone, Debug)]
pub struct Waits<'a> {
    /// Any of these.
    pub keys: &'a [Bytes],
    /// The longest time.
    pub timeout: &'a Bytes,
    /// The same in ms; 0: for ever.
    pub timeout_ms: fn(&Bytes) -> Result<u64, Reply>,
    /// Who else gets what comes.
    pub sharing: Sharing,
}

/// What several clients get who wait for one key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sharing {
    /// Each element goes to one of them.
    Queue,
    /// Each goes to one of this group.
    Group(Bytes),
    /// All read the same.
    Readers,
}

impl More {
    /// Nothing of it.
    pub const NONE: More = More {
        subcommands: &[],
        behaviours: &[],
        categories: &[],
        other_row: None,
        tips: &[],
        deprecated: None,
        level: |_| 1,
        min_version: |_| 0,
        assertion: None,
        idle: None,
        waits: None,
    };
}

/// Why a command should not be used in new programs.
#[derive(Clone, Copy, Debug)]
pub struct Deprecated {
    /// The version of Redis.
    pub since: &'static str,
    /// In Markdown.
    pub instead: &'static str,
}

impl Spec {
    /// A command that the session answers: without keys, in constant time.
    pub const fn of_session(
        name: &'static str,
        arity: i32,
        command: Connection,
        flags: &'static [Flag],
        (group, since): (Group, &'static str),
        syntax: &'static str,
        summary: &'static str,
    ) -> Spec {
        Spec {
            name,
            arity,
            kind: Kind::Connection(command),
            cost: Cost::ARGUMENTS,
            keys: &[],
            flags,
            group,
            since,
            syntax,
            summary,
            complexity: "O(1)",
            more: More::NONE,
        }
    }

    /// The same with other flags.
    pub const fn flags(self, flags: &'static [Flag]) -> Spec {
        Spec { flags, ..self }
    }

    /// The same with another complexity.
    pub const fn complexity(self, complexity: &'static str) -> Spec {
        Spec { complexity, ..self }
    }

    /// The same with subcommands.
    pub const fn containing(self, subcommands: &'static [Spec]) -> Spec {
        Spec { more: More { subcommands, ..self.more }, ..self }
    }

    /// The same with [`More::categories`].
    pub const fn in_categories(self, categories: &'static [Category]) -> Spec {
        Spec { more: More { categories, ..self.more }, ..self }
    }

    /// The same with [`More::tips`].
    pub const fn tips(self, tips: &'static [Tip]) -> Spec {
        Spec { more: More { tips, ..self.more }, ..self }
    }

    /// Whether it changes the keyspace.
    pub fn is_write(&self) -> bool {
        matches!(self.kind, Kind::Write { .. })
    }

    /// Whether it publishes a message: outside of the log, or once the entry that it is in is applied.
    pub fn publishes(&self) -> bool {
        matches!(self.kind, Kind::Connection(Connection::Publish | Connection::SPublish))
    }

    /// Returns whether it is SUBSCRIBE, UNSUBSCRIBE or one of their pattern and shard variants.
    pub fn changes_subscriptions(&self) -> bool {
        use Connection::{
            PSubscribe, PUnsubscribe, SSubscribe, SUnsubscribe, Subscribe, Unsubscribe,
        };
        let Kind::Connection(command) = self.kind else { return false };
        matches!(
            command,
            Subscribe | PSubscribe | SSubscribe | Unsubscribe | PUnsubscribe | SUnsubscribe
        )
    }

    /// Whether it has a flag that is stated in its row.
    pub fn has(&self, flag: Flag) -> bool {
        self.flags.contains(&flag)
    }

    /// Whether the server treats it so.
    pub fn does(&self, behaviour: Behaviour) -> bool {
        self.more.behaviours.contains(&behaviour)
    }

    /// Whether it runs a client's Lua: a script or a function.
    pub fn runs_lua(&self) -> bool {
        use Behaviour::{RunsFunction, RunsNamedScript, RunsScript};
        self.more
            .behaviours
            .iter()
            .any(|it| matches!(it, RunsScript | RunsNamedScript | RunsFunction))
    }

    /// Whether it undoes its transaction when it answers an error, whatever error it is.
    pub fn is_assertion(&self) -> bool {
        self.more.assertion.is_some()
    }

    /// What this call waits for while it finds nothing; `None`: it does not wait.
    pub fn waits<'a>(&self, args: &'a [Bytes]) -> Option<Waits<'a>> {
        self.more.waits.and_then(|waits| waits(args))
    }

    /// The lowest cluster version at which every node knows this call. It enters the log only from that version on.
    pub fn min_version(&self, args: &[Bytes]) -> u16 {
        use Group::{Geo, Hash, HyperLogLog, List, Scripting, Set, SortedSet, Stream};
        let is_of_v1 = self.does(Behaviour::IsNewInGroup)
            || matches!(
                self.group,
                Geo | Hash | HyperLogLog | List | Scripting | Set | SortedSet | Stream
            );
        (self.more.min_version)(args).max(if is_of_v1 { V1 } else { 0 })
    }

    /// Refuses an assertion that is malformed, before its transaction is run. Other commands pass.
    pub fn check_assertion(&self, args: &[Bytes]) -> Result<(), Reply> {
        self.more.assertion.map_or(Ok(()), |check| check(args))
    }

    /// Whether a short call can make or answer a long value, over and over: its results are bounded when
    /// it is applied. A view from before cannot tell, since others' updates are on their way.
    pub fn is_bounded(&self, args: &[Bytes]) -> bool {
        self.is_write() && self.cost.depends_on_values(args)
    }

    /// The level that a node must know to apply this call, see [`batch`].
    pub fn level(&self, args: &[Bytes]) -> u8 {
        match self.is_bounded(args) || self.does(Behaviour::AnswersLater) || self.runs_lua() {
            true => batch::LEVEL_BOUNDED,
            false => (self.more.level)(args),
        }
    }

    /// Whether it may have so many arguments, the name included.
    fn takes(&self, count: usize) -> bool {
        let wanted = self.arity.unsigned_abs() as usize;
        if self.arity < 0 { count >= wanted } else { count == wanted }
    }

    /// Refuses a wrong number of arguments, and a subcommand that there is not.
    pub fn check_arity(&self, args: &[Bytes]) -> Result<(), Reply> {
        if !self.takes(args.len()) {
            return Err(parse::wrong_arity(self.name));
        }
        if self.more.subcommands.is_empty() || args.len() == 1 {
            return Ok(());
        }
        match self.subcommand(&args[1]) {
            Some(subcommand) => subcommand.check_arity(args),
            None => Err(parse::unknown_subcommand(&self.name.to_ascii_uppercase(), args)),
        }
    }

    /// The subcommand with this name in any case.
    pub fn subcommand(&self, name: &[u8]) -> Option<&'static Spec> {
        self.more.subcommands.iter().find(|it| parse::is(name, it.own_name()))
    }

    /// The row of what a call asks for: its subcommand's, if it has any, or [`More::other_row`].
    pub fn of_call<'a>(&'a self, args: &[Bytes]) -> &'a Spec {
        if let Some(other_row) = self.more.other_row.filter(|_| self.takes(args.len())) {
            return other_row(args).unwrap_or(self);
        }
        if self.more.subcommands.is_empty() {
            return self;
        }
        let subcommand = args.get(1).and_then(|name| self.subcommand(name));
        subcommand.map_or(self, |subcommand| subcommand.of_call(args))
    }

    /// The name without a container's.
    pub fn own_name(&self) -> &'static str {
        self.name.split_once('|').map_or(self.name, |(_, name)| name)
    }

    /// The keys among the arguments of a call whose arity is right.
    pub fn keys_of<'a>(&self, args: &'a [Bytes]) -> impl Iterator<Item = &'a Bytes> + use<'a> {
        let keys = self.keys.iter().flat_map(|keys| keys.positions(args));
        keys.map(|position| &args[position])
    }
}

/// A write's kind from its parser and what runs on what was parsed: one parser for check and
/// application, so that they cannot disagree.
macro_rules! write_kind {
    ($parse:path, $run:path) => {
        $crate::command::spec::Kind::Write {
            check: |args| $parse(args).map(drop),
            apply: |keyspace, args| match $parse(args) {
                Ok(parsed) => $crate::command::outcome::settle($run(keyspace, parsed)),
                Err(reply) => Ok(reply),
            },
        }
    };
}
pub(crate) use write_kind;

/// A read's kind from its function.
macro_rules! read_kind {
    ($run:path) => {
        $crate::command::spec::Kind::Read(|view, args| {
            $crate::command::outcome::settle($run(view, args))
        })
    };
}
pub(crate) use read_kind;

/// An enum whose variants clients see by these names.
macro_rules! named {
    (
        $(#[$about:meta])* $name:ident { $($(#[$meaning:meta])* $variant:ident = $text:literal,)* }
    ) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name {
            $($(#[$meaning])* $variant,)*
        }

        impl $name {
            /// All of them, in this order.
            pub const ALL: &[$name] = &[$($name::$variant),*];

            /// As clients see it.
            pub const fn name(self) -> &'static str {
                match self {
                    $($name::$variant => $text,)*
                }
            }
        }
    };
}
use named;
