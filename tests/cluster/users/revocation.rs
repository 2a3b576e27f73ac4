//! Changes of rules reach the connections that are already open, on every node.

use super::{assert_closed, await_reply, expect, log_in, receive, reset_app, start};

#[test]
fn queued_and_blocked_commands_are_checked_again() {
    let (cluster, mut admin) = start();
    let master = cluster.master();
    let mut app = log_in(&cluster, master, "app");
    expect(&mut admin, "SET app:a 1", "+OK");

    for command in ["GET app:a", "SET app:a 2", "PUBLISH news:a x", "SUBSCRIBE news:a"] {
        expect(&mut app, &format!("MULTI; {command}; EXEC"), "+OK; +QUEUED; [");
        expect(&mut app, "RESET; AUTH app app-secret; SET app:a 1", "+RESET; +OK; +OK");
        expect(&mut app, &format!("MULTI; {command}"), "+OK; +QUEUED");
        expect(&mut admin, "ACL SETUSER app resetkeys resetchannels", "+OK");
        let bracket = if command.starts_with("SET") { "" } else { "[" };
        expect(&mut app, "EXEC", &format!("{bracket}-NOPERM ACLs rules changed"));
        expect(&mut admin, "GET app:a; PUBSUB CHANNELS", "\"1\"; []");
        reset_app(&mut admin);
    }

    // The revoked client has waited longest, but the element goes to the next one.
    let mut next = log_in(&cluster, master, "admin");
    app.send("BLPOP app:list 0");
    admin.await_info("blocked_clients", 1);
    next.send("BLPOP app:list 0");
    admin.await_info("blocked_clients", 2);
    let revoke_and_push = "MULTI; ACL SETUSER app resetkeys; RPUSH app:list x; EXEC";
    expect(&mut admin, revoke_and_push, "+OK; +QUEUED; +QUEUED; [+OK, :1]");
    receive(&mut app, "-NOPERM");
    receive(&mut next, "[\"app:list\", \"x\"]");

    // The wait ends even if no element arrives.
    for command in ["BLPOP app:list 0", "XREAD BLOCK 0 STREAMS app:stream $"] {
        reset_app(&mut admin);
        app.send(command);
        admin.await_info("blocked_clients", 1);
        expect(&mut admin, "ACL SETUSER app resetkeys", "+OK");
        receive(&mut app, "-NOPERM");
    }
    expect(&mut admin, "RPUSH app:list x; LLEN app:list", ":1; :1");

    // A client that may pop stays blocked through a change, and pops as its own user.
    reset_app(&mut admin);
    app.send("BLPOP app:other 0");
    admin.await_info("blocked_clients", 1);
    expect(&mut admin, "ACL SETUSER app -get; RPUSH app:other y", "+OK; :1");
    receive(&mut app, "[\"app:other\", \"y\"]");
}

#[test]
fn a_replica_confirms_a_login_only_after_a_round_trip_to_the_master() {
    let (cluster, mut admin) = start();
    let replica = (cluster.master() + 1) % 3;
    // This connection stays idle, so no request of its own confirms its login.
    let mut early = log_in(&cluster, replica, "app");
    expect(&mut admin, "SET app:a 1", "+OK");
    cluster.wait_until_caught_up(replica);
    // The master answers the replica once it holds the read lease, which this read waits for.
    expect(&mut admin, "GET app:a", "\"1\"");

    // The logins wait in the sockets, and race with the change when the replica continues.
    let mut late: Vec<_> = (0..8).map(|_| log_in(&cluster, replica, "admin")).collect();
    cluster.stall(replica);
    expect(&mut admin, "ACL SETUSER app resetpass >new", "+OK");
    late.iter_mut().for_each(|wire| wire.send("AUTH app app-secret"));
    cluster.resume(replica);
    await_reply(&mut log_in(&cluster, replica, "admin"), "AUTH app new", "+OK");
    for wire in &mut late {
        if wire.try_reply() == Some(resp::Reply::OK) {
            assert_closed(wire);
        }
    }
    expect(&mut early, "ACL WHOAMI", "\"app\"");
}

#[test]
fn listeners_and_deleted_users_are_disconnected_on_every_node() {
    let (cluster, mut admin) = start();
    let master = cluster.master();
    expect(&mut admin, "ACL SETUSER app &other +monitor", "+OK");
    cluster.wait_until_healthy();
    let open = |command: &str, reply: &str| {
        [0, 1, 2].map(|member| {
            let mut wire = log_in(&cluster, member, "app");
            expect(&mut wire, command, reply);
            wire
        })
    };
    let mut revoked = [
        open("SUBSCRIBE news:a", "[\"subscribe\""),
        open("PSUBSCRIBE news:*", "[\"psubscribe\""),
        open("SSUBSCRIBE news:a", "[\"ssubscribe\""),
    ];
    let mut kept = open("SUBSCRIBE other", "[\"subscribe\"");
    let mut idle = open("PING", "+PONG");
    expect(&mut admin, "ACL SETUSER app resetchannels &other", "+OK");
    admin.ask("PUBLISH news:a late");
    expect(&mut admin, "PUBLISH other x", ":3");
    kept.iter_mut().for_each(|wire| receive(wire, "[\"message\", \"other\", \"x\"]"));
    assert_closed(&mut revoked[0][master]);
    for wire in revoked.iter_mut().flatten() {
        // A replica can deliver the message before it has applied the change.
        while let Some(reply) = wire.try_reply() {
            assert!(test_support::text::of(&reply).ends_with("\"late\"]"), "{reply:?}");
        }
    }

    let mut monitors = open("MONITOR", "+OK");
    expect(&mut admin, "ACL SETUSER app -monitor; SET secret 1", "+OK; +OK");
    monitors.iter_mut().for_each(assert_closed);

    // Disabling a user stops new logins only, as in Redis.
    expect(&mut admin, "ACL SETUSER app off", "+OK");
    for wire in &mut idle {
        await_reply(wire, "AUTH app app-secret", "-WRONGPASS");
        expect(wire, "ACL WHOAMI", "\"app\"");
    }

    // A new user with the same name does not inherit the connections.
    let replace = "MULTI; ACL DELUSER app; ACL SETUSER app on nopass ~* &* +@all; EXEC";
    expect(&mut admin, replace, "+OK; +QUEUED; +QUEUED; [:1, +OK]");
    idle.iter_mut().chain(&mut kept).for_each(assert_closed);

    expect(&mut admin, "ACL DELUSER admin; PING", ":1");
    assert_closed(&mut admin);
}
