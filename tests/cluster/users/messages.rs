//! Invalidations and keyspace notifications name only keys that the receiver may read.

use resp::Reply;

use super::{expect, log_in, receive, start};

#[test]
fn pushed_messages_hide_the_names_of_other_keys() {
    let (cluster, mut admin) = start();
    let master = cluster.master();
    expect(&mut admin, "ACL SETUSER app &*; CONFIG SET notify-keyspace-events KEA", "+OK; +OK");
    cluster.wait_until_healthy();

    let mut listeners = [master, cluster.replica()].map(|member| log_in(&cluster, member, "app"));
    for listener in &mut listeners {
        expect(listener, "PSUBSCRIBE __key*", "[\"psubscribe\"");
    }
    let mut broadcast = log_in(&cluster, master, "app");
    expect(&mut broadcast, "HELLO 3; CLIENT TRACKING ON BCAST", "{; +OK");
    let mut target = log_in(&cluster, master, "app");
    let Reply::Integer(id) = target.ask("CLIENT ID") else { panic!("CLIENT ID failed") };
    expect(&mut target, "SUBSCRIBE __redis__:invalidate", "[\"subscribe\"");
    let mut reader = log_in(&cluster, master, "admin");
    let track = format!("CLIENT TRACKING ON REDIRECT {id}; MGET secret app:a");
    expect(&mut reader, &track, "+OK; [null, null]");

    expect(&mut admin, "SET secret 1", "+OK");
    expect(&mut admin, "MSET secret 2 app:a 1", "+OK");
    for listener in &mut listeners {
        receive(listener, "[\"pmessage\", \"__key*\", \"__keyspace@0__:app:a\", \"set\"]");
        receive(listener, "[\"pmessage\", \"__key*\", \"__keyevent@0__:set\", \"app:a\"]");
    }
    receive(&mut broadcast, ">[\"invalidate\", [\"app:a\"]]");
    // The reader has cached `secret`, so its whole cache is invalidated in place of that key.
    receive(&mut target, "[\"message\", \"__redis__:invalidate\", null");
    receive(&mut target, "[\"message\", \"__redis__:invalidate\", [\"app:a\"]]");

    // A client that stops getting invalidations for some keys must drop its cache.
    expect(&mut admin, "ACL SETUSER app resetkeys ~new:*; MSET app:a 2 new:a 1", "+OK; +OK");
    receive(&mut broadcast, ">[\"invalidate\", null; >[\"invalidate\", [\"new:a\"]]");
    for listener in &mut listeners {
        receive(listener, "[\"pmessage\", \"__key*\", \"__keyspace@0__:new:a\", \"set\"]");
    }
}
