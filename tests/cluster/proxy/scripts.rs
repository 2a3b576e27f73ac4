//! Scripts that write and call INFO or PUBSUB, which the master proposes more than once.

use test_support::Cluster;

use super::{Proxy, ask, connect};

/// Returns a script that counts and then makes the call `question`.
fn asking(question: &str) -> String {
    format!("EVAL local\tn=redis.call('incr','n');redis.call({question});return(n) 0")
}

#[test]
fn a_script_that_lacks_answers_runs_once_in_every_mode() {
    let cluster = Cluster::start();
    let proxy = Proxy::start(&cluster, "1m");
    let mut client = connect(&proxy.address);
    assert_eq!(ask(&mut client, &asking("'info','memory'")), ":1");
    let pipeline = format!("INCR n; {}; INCR n", asking("'pubsub','numsub','room'"));
    assert_eq!(ask(&mut client, &pipeline), ":2 :3 :4");
    let transaction = format!("MULTI; {}; EXEC", asking("'info','cpu'"));
    assert_eq!(ask(&mut client, &transaction), "+OK +QUEUED [:5]");
    let once = format!("AK.ONCE id {}", asking("'info','server'"));
    assert_eq!(ask(&mut client, &format!("{once}; {once}")), ":6 :6");
    // Each attempt of this script asks something new, so it ends at the limit.
    let endless = asking("'info',table.concat(redis.call('time'))..redis.call('info','stats')");
    let replies = ask(&mut client, &format!("{endless}; INCR n"));
    assert!(replies.starts_with("-ERR limit exceeded") && replies.ends_with(" :7"), "{replies}");
}
