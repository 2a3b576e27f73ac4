//! Makes writes pay for the work that they leave to the background jobs.
//!
//! While a job that deletes rows has a backlog, each write that adds something of the job's kind
//! incurs a *debt* of twice that amount. What the job deletes repays the debt, and an empty backlog
//! cancels it. The master hurries its clock entries while there is a debt, and slows writes down while
//! the debt is high. A backlog therefore shrinks at least as fast as writes add to it, at any rate of
//! writes. A large deletion does not stop writers either, because they owe only for what they add.
//!
//! Debts decide only which entries the master proposes. They are not replicated state.

/// How much a job must delete for each thing that writes add while it has a backlog.
const OWED_PER_ADDED: i64 = 2;

/// What a job deletes, and writes add.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Account {
    /// Keys and hash fields with an expiry time.
    Expiring,
    /// Keys, which a range deletion may have to delete.
    Keys,
    /// The tree nodes of collections and the pages of strings.
    Nodes,
}

impl Account {
    pub const ALL: [Account; 3] = [Account::Expiring, Account::Keys, Account::Nodes];

    /// Returns about how much one clock entry repays. Nodes are large, so their debt is kept lower.
    fn per_entry(self) -> i64 {
        match self {
            Account::Expiring => 1000,
            Account::Keys | Account::Nodes => 250,
        }
    }
}

/// The debts that one log entry has incurred, less what it has repaid.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Debts([i64; Account::ALL.len()]);

impl Debts {
    #[inline]
    pub fn incur(&mut self, account: Account, added: u64) {
        self.0[account as usize] += OWED_PER_ADDED * added as i64;
    }

    pub fn repay(&mut self, account: Account, deleted: usize) {
        self.0[account as usize] -= deleted as i64;
    }
}

/// What the master needs to know of the background jobs in order to pace them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JobStatus {
    /// A lower bound on the time at which a job is due that adds no data.
    pub deletion_due_ms: Option<u64>,
    /// Whether a job that adds data has work.
    pub adds_data: bool,
    /// The debt of each account whose job has a backlog.
    pub(super) debts: [Option<i64>; Account::ALL.len()],
}

impl JobStatus {
    pub(super) fn note_backlog(&mut self, account: Account, debts: Debts) {
        self.debts[account as usize] = Some(debts.0[account as usize]);
    }

    /// Returns the status after a further entry, given the status that this entry alone has produced.
    pub fn followed_by(self, mut entry: JobStatus) -> JobStatus {
        for (debt, before) in entry.debts.iter_mut().zip(self.debts) {
            *debt = debt.map(|change| (before.unwrap_or(0) + change).max(0));
        }
        entry
    }

    /// Returns about how many clock entries it takes to repay all debts.
    pub fn entries_owed(&self) -> u64 {
        let entries =
            |account: Account| self.debts[account as usize].unwrap_or(0) / account.per_entry();
        Account::ALL.into_iter().map(entries).max().unwrap_or(0).max(0) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(added: u64, deleted: usize, has_backlog: bool) -> JobStatus {
        let (mut debts, mut status) = (Debts::default(), JobStatus::default());
        debts.incur(Account::Expiring, added);
        debts.repay(Account::Expiring, deleted);
        if has_backlog {
            status.note_backlog(Account::Expiring, debts);
        }
        status
    }

    #[test]
    fn a_debt_lasts_until_it_is_repaid_or_the_backlog_ends() {
        let mut status = JobStatus::default();
        for (added, deleted, has_backlog, owed) in [
            (50_000, 0, false, 0),
            (3000, 0, true, 6),
            (1000, 3000, true, 5),
            // Deletions before a write do not pay for it.
            (0, 90_000, true, 0),
            (1000, 0, true, 2),
            (0, 1, false, 0),
        ] {
            status = status.followed_by(entry(added, deleted, has_backlog));
            assert_eq!(status.entries_owed(), owed, "{added} added, {deleted} deleted");
        }
    }
}
