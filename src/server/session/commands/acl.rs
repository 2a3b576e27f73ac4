//! AUTH and ACL. The only user is `default`, which may run every command.

use std::io::Read;

use bytes::Bytes;
use resp::Reply;

use super::help::{self, help, map, subcommand_syntax};
use crate::command::describe;
use crate::command::parse::{SYNTAX, integer_argument, is, shown};
use crate::command::spec::Category;
use crate::command::table;
use crate::server::Shared;
use crate::server::session::context::Context;
use crate::server::statistics::acl_log::Denied;

/// The most bits that ACL GENPASS generates.
const PASSWORD_BITS_MAX: i64 = 4096;

const USER: &str = "default";

/// Implements AUTH. A failure keeps the current user, as in Redis.
pub fn auth(cx: Context, args: &[Bytes]) -> Result<Reply, Reply> {
    match &args[1..] {
        [_] => Err(Reply::error(
            "ERR AUTH <password> called without any password configured for the default user. \
                 Are you sure your configuration is correct?",
        )),
        [user, _password] => check_user(cx, &args[0], user).map(|()| Reply::OK),
        _ => Err(SYNTAX),
    }
}

/// Accepts the default user, whatever the password, as Redis does when none is configured. A
/// failure is recorded in the ACL log. `command` is AUTH or HELLO, as the client sent it.
pub fn check_user(cx: Context, command: &[u8], user: &[u8]) -> Result<(), Reply> {
    if user == USER.as_bytes() {
        return Ok(());
    }
    let command = String::from_utf8_lossy(command).into_owned();
    let client = cx.client.list_line(Some(&command.to_ascii_lowercase()));
    let denied = Denied { context: "toplevel", command, user: user.to_vec(), client };
    let entries_max = cx.shared.parameters.acl_log_entries_max();
    cx.shared.stats.acl_log().add(denied, cx.shared.clock.wall_ms(), entries_max);
    Err(Reply::error("WRONGPASS invalid username-password pair or user is disabled."))
}

pub fn acl(shared: &Shared, args: &[Bytes]) -> Result<Reply, Reply> {
    if !is(&args[1], "LOG") {
        return about_users(args);
    }
    let log = shared.stats.acl_log();
    match &args[2..] {
        [] => Ok(log.reply(10, shared.clock.wall_ms())),
        [option] if is(option, "RESET") => {
            log.clear();
            Ok(Reply::OK)
        }
        [count] => {
            let count = usize::try_from(integer_argument(count)?).unwrap_or(0);
            Ok(log.reply(count, shared.clock.wall_ms()))
        }
        _ => Err(subcommand_syntax("ACL", &args[1])),
    }
}

/// Runs any subcommand of ACL other than LOG.
fn about_users(args: &[Bytes]) -> Result<Reply, Reply> {
    let name = String::from_utf8_lossy(&args[1]).to_ascii_lowercase();
    let rest = &args[2..];
    match name.as_str() {
        "whoami" => Ok(Reply::bulk(USER)),
        "users" => Ok(Reply::Array(vec![Reply::bulk(USER)])),
        "list" => {
            let text = "user default on nopass sanitize-payload ~* &* +@all";
            Ok(Reply::Array(vec![Reply::bulk(text)]))
        }
        "getuser" if rest[0] != USER => Ok(Reply::Null),
        "getuser" => Ok(map([
            ("flags", Reply::Set(["on", "nopass", "sanitize-payload"].map(Reply::bulk).to_vec())),
            ("passwords", Reply::Array(Vec::new())),
            ("commands", Reply::bulk("+@all")),
            ("keys", Reply::bulk("~*")),
            ("channels", Reply::bulk("&*")),
            ("selectors", Reply::Array(Vec::new())),
        ])),
        "cat" => match rest {
            [] => Ok(Reply::Array(Category::ALL.iter().map(|it| Reply::bulk(it.name())).collect())),
            [category] => {
                let category = String::from_utf8_lossy(category).to_ascii_lowercase();
                let known = Category::ALL.iter().any(|it| it.name() == category);
                match known {
                    true => Ok(describe::list_category(&category)),
                    false => {
                        let shown = shown(&rest[0]);
                        Err(Reply::error(format!("ERR Unknown category '{shown}'")))
                    }
                }
            }
            _ => Err(subcommand_syntax("ACL", &args[1])),
        },
        "genpass" => password(rest, &args[1]),
        "deluser" => match rest.iter().any(|user| user == USER) {
            true => Err(Reply::error("ERR The 'default' user cannot be removed")),
            false => Ok(Reply::Integer(0)),
        },
        "dryrun" => dry_run(rest),
        "load" | "save" => Err(Reply::error(
            "ERR This Redis instance is not configured to use an ACL file. You may want to specify \
             users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a \
             Redis configuration file set) in order to store users in the Redis configuration.",
        )),
        "setuser" => {
            Err(Reply::error("ERR ACL SETUSER is not supported: the only user is default"))
        }
        _ => Ok(help(help::ACL)),
    }
}

fn dry_run(rest: &[Bytes]) -> Result<Reply, Reply> {
    let (user, call) = (&rest[0], &rest[1..]);
    if user != "default" {
        return Err(Reply::error(format!("ERR User '{}' not found", shown(user))));
    }
    let Some(spec) = table::find(&call[0]) else {
        return Err(Reply::error(format!("ERR Command '{}' not found", shown(&call[0]))));
    };
    spec.check_arity(call).map(|()| Reply::OK)
}

/// Implements ACL GENPASS: returns cryptographically random hexadecimal digits.
fn password(rest: &[Bytes], subcommand: &[u8]) -> Result<Reply, Reply> {
    let bits = match rest {
        [] => 256,
        [bits] => integer_argument(bits)?,
        _ => return Err(subcommand_syntax("ACL", subcommand)),
    };
    if !(1..=PASSWORD_BITS_MAX).contains(&bits) {
        return Err(Reply::error(format!(
            "ERR ACL GENPASS argument must be the number of bits for the output password, a \
             positive number up to {PASSWORD_BITS_MAX}"
        )));
    }
    let digits = (bits as usize).div_ceil(4);
    let mut random = vec![0; digits.div_ceil(2)];
    let read = std::fs::File::open("/dev/urandom").and_then(|mut it| it.read_exact(&mut random));
    if read.is_err() {
        return Err(Reply::error("ERR cannot generate a password: /dev/urandom is not readable"));
    }
    let mut text: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
    text.truncate(digits);
    Ok(Reply::bulk(text))
}
