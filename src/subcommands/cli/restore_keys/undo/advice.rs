//! Says why an undo leaves keys as they are, and which command continues it.

use std::collections::BTreeMap;

use crate::backup::restore_keys::undo::Reason;
use crate::cli::restore_keys::{KEYS, RestoreKeysArgs};
use crate::terminal::shell_word;

/// The number of keys that are left for each reason.
type Left = BTreeMap<Reason, u64>;

/// Returns the number of keys that make the undo incomplete.
pub fn remaining(left: &Left) -> u64 {
    left.iter().filter(|(reason, _)| reason.is_incomplete()).map(|(_, count)| count).sum()
}

pub struct Advice<'a> {
    pub args: &'a RestoreKeysArgs,
    /// The location of the backup.
    pub from: String,
}

impl Advice<'_> {
    /// `verb` says whether the undo is still to come.
    pub fn explain(&self, left: &Left, verb: &str) -> String {
        let mut text = String::new();
        for (reason, count) in left {
            text += &format!("Left alone, {}: {}.\n", KEYS.amount(*count), describe(*reason));
        }
        if remaining(left) == 0 {
            return text;
        }
        text += &format!("The undo {verb} INCOMPLETE for {}.\n", KEYS.amount(remaining(left)));
        if self.args.cluster.client.options().password.is_some() {
            text += "Add your --pass to the next command.\n";
        }
        if self.args.cluster.connect.iter().any(|it| may_hold_password(it)) {
            text += "Add your --connect to the next command. It is left out because it may hold a password.\n";
        }
        let (command, mut selection, mut policy) = (self.command(), String::new(), String::new());
        selection.extend(self.args.db.iter().map(|db| option("--db", db)));
        selection.extend(self.args.patterns.iter().map(|it| option("--match", it)));
        policy.extend(self.args.replace.then_some(" --replace"));
        policy.extend(self.args.writes.keep_both.iter().map(|it| option("--keep-both", it)));
        if left.contains_key(&Reason::PartnerNotSelected) {
            return format!("{text}To undo the writes with all their keys:\n{command}{policy}\n");
        }
        if left.contains_key(&Reason::PartnerExpired) && !self.args.renew_ttls {
            text +=
                &format!("To restore the expired keys too:\n{command}{selection} --renew-ttls\n");
        }
        let first = &self.args.writes.undo[0];
        if left.contains_key(&Reason::TooLarge) {
            return format!(
                "{text}The next command uses several transactions, so stop the clients that must not see the keys \
                 partly set back. It also sets back keys that others have written, and keeps their present \
                 values under other names:\n\
                 {command}{selection} --replace --keep-both new:{first}:\n"
            );
        }
        format!(
            "{text}To leave the keys in use alone, and restore old values under other names where necessary:\n\
             {command}{selection} --keep-both old:{first}:\n\
             Or, to set back even keys in use and overwritten ones, and keep their present values under other names:\n\
             {command}{selection} --replace --keep-both new:{first}:\n"
        )
    }

    /// Returns the line that selects the same writes in the same cluster.
    fn command(&self) -> String {
        let (args, writes) = (self.args, &self.args.writes);
        let ranges: Vec<String> = writes.undo.iter().map(ToString::to_string).collect();
        let mut line = format!("    arakoon restore-keys{}", option("--from", &self.from));
        let key_file = &args.private_key.decrypt_with;
        line.extend(key_file.iter().map(|it| option("--decrypt-with", it.display())));
        line += &option("--undo", ranges.join(","));
        if !writes.by_command.is_empty() {
            line += &option("--by-command", writes.by_command.join(","));
        }
        line.extend(writes.by_user.iter().map(|it| option("--by-user", it)));
        line.extend(writes.by_key.iter().map(|it| option("--by-key", it)));
        line.extend(args.renew_ttls.then_some(" --renew-ttls"));
        line.extend(args.skip_failed_commands.then_some(" --skip-failed-commands"));
        line.extend(writes.strict.then_some(" --strict"));
        line.extend(args.spool_dir.iter().map(|it| option("--spool-dir", it.display())));
        line.extend(args.memory.map(|it| option("--memory", format!("{}MiB", it >> 20))));
        line + &self.connection()
    }

    /// Returns the connection options, except those with a password.
    fn connection(&self) -> String {
        let (cluster, client) = (&self.args.cluster, self.args.cluster.client.options());
        let servers = cluster.connect.iter().filter(|it| !may_hold_password(it));
        let mut line: String = servers.map(|it| option("--connect", it)).collect();
        for (name, file) in [
            ("--config", &cluster.config),
            ("--pass-file", &client.password_file),
            ("--cacert", &client.tls.ca),
            ("--cert", &client.tls.cert),
            ("--key", &client.tls.key),
        ] {
            line.extend(file.iter().map(|it| option(name, it.display())));
        }
        line.extend(client.user.iter().map(|it| option("--user", it)));
        line.extend(client.tls.server_name.iter().map(|it| option("--sni", it)));
        line.extend(client.uses_tls.then_some(" --tls"));
        line.extend(client.tls.insecure.then_some(" --insecure"));
        line
    }
}

fn may_hold_password(server: &str) -> bool {
    server.contains(['@', '?'])
}

fn option(name: &str, value: impl ToString) -> String {
    format!(" {name} {}", shell_word(&value.to_string()))
}

fn describe(reason: Reason) -> &'static str {
    match reason {
        Reason::Undone => "already set back by an earlier undo",
        Reason::Deleted => "deleted by a later write; if that was a mistake too, add it to --undo",
        Reason::Superseded => {
            "overwritten by a later write; --keep-both PREFIX restores old values under other names"
        }
        Reason::KeptBoth => "not set back; any old value has the prefix of --keep-both",
        Reason::InUse => "written by others since",
        Reason::PartnerInUse => "changed together with a key that others have written since",
        Reason::PartnerNotSelected => "changed together with a key that --match or --db leaves out",
        Reason::PartnerExpired => {
            "may hold the only copy of data from a key that has expired since"
        }
        Reason::SourceLost => "may hold the only copy of data that its source has lost since",
        Reason::TooLarge => "changed together with more keys than one transaction can set back",
    }
}
