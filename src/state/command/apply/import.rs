//! Applies commands while an import is open: the groups of AK.IMPORT APPLY run, and other writes
//! are refused.
//!
//! One call of AK.IMPORT APPLY has the savepoint and the budget of one command. Unlike in a
//! transaction, any error rolls it back, together with the source's position.

use resp::{Protocol, Reply};

use super::item::Verdict;
use super::{ApplyError, Applying, Replies, spec_of};
use crate::command::arakoon::import::{Groups, importable, writes_refused};
use crate::command::batch::Call;
use crate::command::parse::{is, shown};
use crate::command::spec::{Behaviour, Flag, Kind, Spec};
use crate::command::table::find_call;
use crate::command::users::DeniedIn;

impl Applying<'_> {
    /// Runs a client's command, alone or in a transaction, while an import is open.
    pub(super) fn run_during_import(
        &mut self,
        call: &Call,
        context: DeniedIn,
    ) -> Result<Verdict, ApplyError> {
        match spec_of(call) {
            Some(spec) if spec.does(Behaviour::AppliesGroups) => {
                // The replies decide whether the call is rolled back, so every node needs them.
                let wanted = std::mem::replace(&mut self.wanted, Replies::Wanted);
                let verdict = self.apply_groups(call);
                self.wanted = wanted;
                Ok(verdict?.map(|reply| self.if_wanted(reply)))
            }
            Some(spec) if changes_data(spec) => {
                Ok(Err(writes_refused(&self.keyspace.view().import()?)))
            }
            _ => self.run(call, context),
        }
    }

    fn apply_groups(&mut self, call: &Call) -> Result<Verdict, ApplyError> {
        let advanced = self.run(call, DeniedIn::TopLevel)?;
        if advanced != Ok(Reply::OK) {
            return Ok(advanced);
        }
        let groups = Groups::parse(&call.args, self.keyspace.databases())
            .expect("the handler has parsed the call");
        let scans = |(_, args)| find_call(args).is_some_and(|spec| spec.does(Behaviour::Scans));
        self.keyspace.begin_transaction(groups.commands().any(scans));
        let record = self.keyspace.view().import()?;
        let has_other_data = record.merges || record.sources.len() > 1;
        let layout = self.keyspace.database_layout();
        for (db, args) in groups.commands() {
            let call = Call { db, args: args.to_vec() };
            let (Ok(reply) | Err(reply)) = self.run_imported(&call)?;
            let cause = match reply.in_protocol(Protocol::Resp2) {
                Reply::Error(text) => text.clone(),
                _ if has_other_data && self.keyspace.database_layout() != layout => {
                    "ERR it would flush or swap keys that are not from this source".into()
                }
                _ if record.merges && flushes_functions(&call) => {
                    "ERR it would delete functions that are not from this source".into()
                }
                _ => continue,
            };
            return Ok(Err(failed(&call, &cause)));
        }
        Ok(advanced)
    }

    fn run_imported(&mut self, call: &Call) -> Result<Verdict, ApplyError> {
        let spec = match importable(&call.args, self.keyspace.rules()) {
            Ok(spec) => spec,
            Err(error) => return Ok(Err(Reply::error(error))),
        };
        // Redis replicates a few commands that only read here, such as PFCOUNT.
        if matches!(spec.kind, Kind::Read(_)) {
            return Ok(Ok(Reply::OK));
        }
        self.keyspace.next_item();
        self.run(call, DeniedIn::Transaction)
    }
}

/// Returns whether a command may change keys or functions. Users, settings and the import itself can
/// be administered during an import, and scripts can be loaded.
fn changes_data(spec: &Spec) -> bool {
    spec.is_write() && !spec.has(Flag::Admin) && !spec.does(Behaviour::LoadsScript)
}

/// Returns the error for a group whose command `call` failed. It always begins with ERR, so that an
/// importer cannot mistake a script's error for a reason to retry.
fn failed(call: &Call, cause: &str) -> Reply {
    let valid = spec_of(call).filter(|spec| spec.check_arity(&call.args).is_ok());
    let key = valid.and_then(|spec| spec.keys_of(&call.args).next());
    let key = key.map_or_else(String::new, |key| format!(" of key '{}'", shown(key)));
    let (name, db) = (shown(&call.args[0]).to_ascii_uppercase(), call.db);
    Reply::error(format!("ERR the group was rolled back at {name}{key} in database {db}: {cause}"))
}

/// Returns whether a call is FUNCTION FLUSH, or FUNCTION RESTORE with the option FLUSH.
fn flushes_functions(call: &Call) -> bool {
    match spec_of(call).map(|spec| spec.name) {
        Some("function|flush") => true,
        Some("function|restore") => call.args.get(3).is_some_and(|option| is(option, "FLUSH")),
        _ => false,
    }
}
