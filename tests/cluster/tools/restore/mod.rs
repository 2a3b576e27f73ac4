//! What clients and operators see around `arakoon restore` and `recover`.

mod mistakes;
mod recurrence;
mod writing;

use resp::Reply;
use test_support::{Cluster, eventually};

use super::arakoon;

const BACK_UP: &str = "backup --config cluster.toml --to backup";
const RESTORE: &str = "restore --from backup --config cluster.toml --node";

/// Sends the words of `line` to the master until the reply is no error.
fn ask(cluster: &Cluster, line: &str) -> Reply {
    let words: Vec<&str> = line.split(' ').collect();
    eventually("the master replies", || {
        let reply = cluster.call(cluster.master_now()?, &words).ok()?;
        (!matches!(reply, Reply::Error(_))).then_some(reply)
    })
}

/// Gives a node's directory, if it has one, a name that is not in use.
fn move_away(cluster: &Cluster, node: usize) {
    let directory = cluster.dir(node);
    let mut names = (0..).map(|number| directory.with_extension(format!("old{number}")));
    let unused = names.find(|name| !name.exists()).expect("the names never end");
    if directory.exists() {
        std::fs::rename(directory, unused).expect("move the directory");
    }
}
