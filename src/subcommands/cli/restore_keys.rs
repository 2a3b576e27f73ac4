//! `arakoon restore-keys`, which copies keys from a backup into a running cluster.

use std::fmt::Write as _;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::builder::{OsStringValueParser, TypedValueParser};
use clap::{ArgGroup, Args};

use super::backup::{KeyArgs, location_parser};
use super::cluster_args::ClusterArgs;
use super::import::spool_dir;
use super::path_parser;
use crate::backup::listing::word;
use crate::backup::restore_keys::{
    Change, Counts, Fate, KeyRestore, Options, Pattern, Selection, Survey,
};
use crate::backup::{BackupState, Location, Replay, Until, format_time};
use crate::client::Master;
use crate::config::parse_memory;
use crate::directory::open::usable_bytes;
use crate::terminal::progress::{Unit, print_line};
use crate::terminal::{confirm, one_line, print, table};

const EXAMPLES: &str = "\
Examples:
  Find a wrong DEL. The output ends with the command that undoes it:
    arakoon history --from /backups/demo --since '1h ago' --command del

  Bring back the orders that existed at 14:02 UTC and are missing now:
    arakoon restore-keys --from /backups/demo --until 2031-05-17T14:02Z --match 'order:*' --config cluster.toml

  See what setting the keys of database 3 back by ten minutes would change:
    arakoon restore-keys --from s3://bucket/demo --until '10m ago' --db 3 --replace --dry-run";

/// The most keys that are listed, unless `--all-keys` is given.
const LISTED_MAX: usize = 20;
const KEYS: Unit = Unit::Items("keys");

/// Arguments of `arakoon restore-keys`.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
#[command(group = ArgGroup::new("selection").required(true).multiple(true).args(["db", "patterns"]))]
pub struct RestoreKeysArgs {
    /// The directory or the s3://BUCKET/PREFIX that `arakoon backup` wrote.
    #[arg(long, value_name = "BACKUP", value_parser = location_parser())]
    from: Location,
    #[command(flatten)]
    private_key: KeyArgs,
    /// The moment whose keys are copied: a log index, or a time such as "10m ago" or
    /// 2031-05-17T16:02+02:00. A time without an offset is UTC. Defaults to the end of the backup.
    #[arg(long, value_name = "TIME|INDEX")]
    until: Option<Until>,
    /// Copy only keys of these databases.
    #[arg(long, value_name = "NUMBER,...", value_delimiter = ',')]
    db: Vec<u8>,
    /// Copy only keys that match this pattern, as in KEYS; \xHH stands for a byte. Repeat it for
    /// several patterns.
    #[arg(
        long = "match",
        alias = "pattern",
        value_name = "PATTERN",
        allow_hyphen_values = true,
        value_parser = OsStringValueParser::new().map(|text| Pattern::parse(text.as_bytes()))
    )]
    patterns: Vec<Pattern>,
    /// Overwrite the selected keys that exist. Keys that the moment lacks are never deleted.
    #[arg(long)]
    replace: bool,
    /// Give keys and hash fields the TTL that they had at the moment, counted from now. Otherwise they
    /// keep their expiry times, and those that have expired since are left out.
    #[arg(long)]
    renew_ttls: bool,
    /// Only show what would change.
    #[arg(long)]
    dry_run: bool,
    /// List all keys that would change, instead of the first twenty.
    #[arg(long)]
    all_keys: bool,
    /// Do not ask for confirmation.
    #[arg(long, short = 'y')]
    yes: bool,
    /// The directory in which the backup is unpacked, which needs the space of a node's store.
    /// Defaults to TMPDIR, or else /var/tmp.
    #[arg(long, value_name = "DIR", value_parser = path_parser())]
    spool_dir: Option<PathBuf>,
    /// The memory that the command may use, such as 4GiB. Defaults to that of the machine or control
    /// group.
    #[arg(long, value_name = "SIZE", value_parser = parse_memory)]
    memory: Option<u64>,
    /// Continue even if the backup's commands that panic now differ from those that the cluster
    /// skipped.
    #[arg(long)]
    skip_failed_commands: bool,
    /// The cluster that gets the keys.
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// Shows what would change, asks, and copies the keys.
pub fn run(args: &RestoreKeysArgs) -> anyhow::Result<ExitCode> {
    let mut backup = BackupState::open_backup(&args.from, &args.private_key.read()?, args.until)?;
    let mut master = Master::connect_to_change(&args.cluster.find()?)?;
    let (of_backup, of_cluster) = (backup.cluster_id(), master.first_status().cluster_id.clone());
    if of_backup != of_cluster {
        print_line(&format!("WARNING: the backup is of another cluster, {of_backup:?}"));
    }
    let replay = Replay {
        until: args.until,
        skips_failed_commands: args.skip_failed_commands,
        memory_bytes: memory_bytes(args),
    };
    let selection = Selection { databases: args.db.clone(), patterns: args.patterns.clone() };
    let options = Options { selection, replaces: args.replace, renews_ttls: args.renew_ttls };
    let restore =
        KeyRestore::replay(&mut backup, replay, &spool_dir(args.spool_dir.clone()), options)?;
    let moment = restore.moment();

    let (mut listed, listed_max) = (0, if args.all_keys { usize::MAX } else { LISTED_MAX });
    let survey = restore.survey(&mut master, &mut |changes| {
        let shown = &changes[..changes.len().min(listed_max - listed)];
        let lines = list(shown, listed == 0);
        listed += shown.len();
        print(&lines)
    });
    let survey = survey.map_err(|it| anyhow::anyhow!("{}. Nothing was changed", one_line(&it)))?;
    anyhow::ensure!(
        !survey.databases.is_empty(),
        "the backup has no selected key as of {moment}; `arakoon history` finds the moment before a \
         deletion, and prints the command for it"
    );
    let unlisted = survey.changes() - listed as u64;
    if unlisted > 0 {
        print(&format!("({unlisted} more, which --all-keys lists)\n"))?;
    }
    print(&format!("The selected keys as of {moment}:\n{}", describe(&survey)))?;
    if args.dry_run || survey.changes() == 0 {
        return print("Nothing was changed.\n").map(|()| ExitCode::SUCCESS);
    }
    let question =
        format!("Write {} to the cluster {of_cluster:?}?", KEYS.amount(survey.changes()));
    if !args.yes && !confirm(&question, "restore the keys")? {
        return print("Nothing was changed.\n").map(|()| ExitCode::FAILURE);
    }
    let again = format!("run the command again with --until {}", moment.index);
    let counts = restore.copy(&mut master, &survey).map_err(|error| {
        anyhow::anyhow!("{}. The keys so far are restored; to continue, {again}", one_line(&error))
    })?;
    print(&summarize(&counts))?;
    let failed = counts.of(Fate::Failed);
    anyhow::ensure!(failed == 0, "{} failed; remove the cause, and {again}", KEYS.amount(failed));
    Ok(ExitCode::SUCCESS)
}

/// Returns the memory that the command may use.
pub fn memory_bytes(args: &RestoreKeysArgs) -> u64 {
    args.memory.unwrap_or_else(usable_bytes)
}

fn list(changes: &[Change], needs_heading: bool) -> String {
    let mut text = String::new();
    let mut push = |[change, db, kind, expires, key]: [&str; 5]| {
        let _ = writeln!(text, "{change:7}  {db:>3}  {kind:9}  {expires:24}  {key}");
    };
    if needs_heading && !changes.is_empty() {
        push(["change", "db", "type", "expires", "key"]);
    }
    for Change { db, name, kind, deadline_ms, fate } in changes {
        let change = if *fate == Fate::Replaced { "replace" } else { "create" };
        let expires =
            if *deadline_ms == 0 { "never".to_owned() } else { format_time(*deadline_ms) };
        push([change, &db.to_string(), kind, &expires, &word(name)]);
    }
    text
}

fn describe(survey: &Survey) -> String {
    let fates = [Fate::Restored, Fate::Replaced, Fate::Kept, Fate::Expired];
    let row = |(db, counts): (&u8, &Counts)| -> Vec<String> {
        std::iter::once(db.to_string()).chain(fates.map(|it| counts.of(it).to_string())).collect()
    };
    let rows: Vec<Vec<String>> = survey.databases.iter().map(row).collect();
    let mut text = table::render(&["db", "create", "replace", "exist", "expired"], &rows);
    let occurs = |fate| survey.databases.values().any(|counts| counts.of(fate) > 0);
    if occurs(Fate::Kept) {
        text +=
            "Keys that exist stay as they are, whatever their value; --replace overwrites them.\n";
    }
    if occurs(Fate::Expired) {
        text += "Keys that have expired since are left out; --renew-ttls restores them too.\n";
    }
    text
}

fn summarize(counts: &Counts) -> String {
    let mut text = format!("Restored {}.\n", KEYS.amount(counts.of(Fate::Restored)));
    for (fate, what) in [
        (
            Fate::FoundOnRetry,
            "Found when a request was repeated, and so restored or created meanwhile",
        ),
        (Fate::Kept, "Created meanwhile, and not overwritten"),
        (Fate::Expired, "Expired meanwhile"),
    ] {
        if counts.of(fate) > 0 {
            let _ = writeln!(text, "{what}: {}.", KEYS.amount(counts.of(fate)));
        }
    }
    text
}
