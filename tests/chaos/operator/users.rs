//! Creates users and revokes their logins, which must then work on no node.

use resp::Reply;
use test_support::Client;

use super::tally::Check;
use super::waiting::{connect, expect};
use super::{DATABASE, Operator};
use crate::injector::{RunResult, Stop};

const PASSWORD: &str = "sesame";
/// The ways to revoke a login, and whether each also shuts out open connections.
const REVOCATIONS: [(&str, &str, bool); 4] = [
    ("DELUSER", "", true),
    ("SETUSER", "reset", true),
    ("SETUSER", "off", false),
    ("SETUSER", "resetpass", false),
];

#[derive(Default)]
pub struct Logins {
    /// The number of names that have been used.
    names: u32,
    valid: Option<String>,
    revoked: Vec<String>,
}

fn log_in(member_id: usize, user: &str) -> Option<Client> {
    let mut client = connect(member_id).ok()?;
    (client.call(&["AUTH", user, PASSWORD]).ok()? == Reply::OK).then_some(client)
}

/// Returns whether a connection can read a key, even from a node that is behind.
fn sees(client: &mut Client, key: &str) -> bool {
    client.set_timeout(std::time::Duration::from_secs(1));
    let replies = client.pipeline(&[vec!["READONLY"], vec!["SELECT", DATABASE], vec!["GET", key]]);
    matches!(replies.as_deref(), Ok([.., Reply::Bulk(_)]))
}

impl Operator<'_> {
    /// Revokes a login. A node that is behind may still accept it, but must then not show a later write.
    pub(super) fn revoke_a_login(&mut self) -> RunResult {
        let user = match self.logins.valid.take() {
            Some(user) => user,
            None => self.create_user()?,
        };
        let (subcommand, rule, closes) = REVOCATIONS[self.rng.usize(..REVOCATIONS.len())];
        let servers = self.spared();
        let open = |member_id: &usize| Some((*member_id, log_in(*member_id, &user)?));
        let mut clients: Vec<_> = servers.iter().filter(|_| closes).filter_map(open).collect();
        let (revocation, later) =
            (format!("ACL {subcommand} {user} {rule}"), format!("after:{user}"));
        self.ask(revocation.trim_end())?;
        self.ask(&format!("SET {later} secret"))?;
        clients.extend(servers.iter().filter_map(open));
        let leak = clients.iter_mut().find_map(|(node, it)| sees(it, &later).then_some(*node + 1));
        self.check(Check::RevokedLogin, leak.is_none(), || {
            format!(
                "on n{}, {user} reads a write that follows {revocation}",
                leak.unwrap_or_default()
            )
        })?;
        self.logins.revoked.push(user);
        self.logins.valid = Some(self.create_user()?);
        Ok(())
    }

    fn create_user(&mut self) -> Result<String, Stop> {
        // Each attempt has its own name, because one that is applied late would undo a revocation.
        self.repeat(Check::Service, |operator| {
            operator.logins.names += 1;
            let user = format!("user{}", operator.logins.names);
            operator
                .try_to_ask(&format!("ACL SETUSER {user} on >{PASSWORD} ~* +@all"))
                .map(|_| user)
        })
    }

    /// Checks that every node of a healthy cluster accepts the valid login, and no revoked one.
    pub(super) fn check_logins(&mut self) -> RunResult {
        let Some(valid) = self.logins.valid.clone() else { return Ok(()) };
        let revoked = self.logins.revoked.clone();
        for member_id in self.spared() {
            // The valid user is the newest, so a node that has it has applied every revocation.
            let replies = self.repeat(Check::Effect, |_| {
                let users = [&valid].into_iter().chain(&revoked);
                let logins: Vec<_> = users.map(|user| vec!["AUTH", user, PASSWORD]).collect();
                let replies = connect(member_id)?.pipeline(&logins)?;
                expect(replies[0] == Reply::OK, || format!("{valid} gets {:?}", replies[0]))?;
                Ok(replies)
            })?;
            let holds = replies[1..].iter().all(|reply| matches!(reply, Reply::Error(_)));
            self.check(Check::RevokedLogin, holds, || {
                format!("on n{}, {revoked:?} get {:?}", member_id + 1, &replies[1..])
            })?;
        }
        Ok(())
    }
}
