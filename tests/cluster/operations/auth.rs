//! The `[auth]` table, ACL LOAD and the way out of a lock-out, with real nodes.

use std::io::Write;
use std::net::TcpStream;

use test_support::{Access, Client, Cluster, REPLY_TIMEOUT, eventually, text};

use super::recover::recover;

const FILE: &str = "[auth]\npassword_env = \"TEST_PASSWORD\"\nusers_file = \"users.acl\"";

fn login(user: &str, password: &str) -> Access {
    Access::default().with_login(user, password)
}

fn write_file(cluster: &Cluster, name: &str, contents: &str) {
    std::fs::write(cluster.file().with_file_name(name), contents).expect("write the file");
}

/// Sends a command on a new connection, and returns its reply or why there is none.
fn ask(cluster: &Cluster, member: usize, access: &Access, command: &str) -> String {
    let words: Vec<&str> = command.split(' ').map(|it| if it == "''" { "" } else { it }).collect();
    let client = Client::connect_with(cluster.address(member), REPLY_TIMEOUT, access);
    client.and_then(|mut it| it.call(&words)).map_or_else(|it| it.to_string(), |it| text::of(&it))
}

#[track_caller]
fn expect(cluster: &Cluster, member: usize, access: &Access, command: &str, expected: &str) {
    let reply = ask(cluster, member, access, command);
    assert!(reply.contains(expected), "{command}: {reply}");
}

#[test]
fn the_config_seeds_the_users_once_and_acl_load_replaces_them() {
    let mut cluster = Cluster::stopped(3, FILE);
    let (admin, nobody) = (login("default", "first-secret"), Access::default());
    let file = "\u{feff}# users\r\nuser default on ~* &* +@all\r\nuser ann on >ann-secret ~a +@all \r\n\
                user bob on >bob-secret";
    write_file(&cluster, "users.acl", file);
    cluster.set_environment(&[("TEST_PASSWORD", "first-secret")]);
    cluster.set_access(admin.clone());

    // One node cannot bootstrap, so only its config protects it.
    cluster.start_node(0);
    eventually("the node reports", || cluster.report(0));
    expect(&cluster, 0, &nobody, "INFO", "-NOAUTH");
    (1..3).for_each(|member| cluster.start_node(member));
    cluster.wait_until_healthy();
    let master = cluster.master();
    expect(&cluster, master, &login("ann", "ann-secret"), "SET a 1", "+OK");
    expect(&cluster, master, &login("ann", "ann-secret"), "SET b 1", "-NOPERM");
    expect(&cluster, master, &admin, "ACL DELUSER bob", ":1");
    expect(&cluster, master, &admin, "CONFIG SET requirepass (redacted)", "placeholder");

    cluster.stop_all();
    cluster.set_environment(&[("TEST_PASSWORD", "second-secret")]);
    cluster.start_all();
    cluster.wait_until_healthy();
    let master = cluster.master();
    expect(&cluster, master, &admin, "ACL USERS", "[\"ann\", \"default\"]");
    expect(&cluster, master, &login("default", "second-secret"), "PING", "WRONGPASS");
    cluster.wait_for_log(master, "[auth] differs");
    let log = cluster.log(master);
    assert!(!log.contains("-secret"), "{log}");

    expect(&cluster, cluster.replica(), &admin, "ACL LOAD", "-MOVED");
    for (wrong, error) in [
        ("user default off\nuser ann on >ann-secret +get", "no enabled user"),
        ("user ann on\nuser bob on bob-secret", "line 2"),
        ("user bob on > +get", "empty password"),
    ] {
        write_file(&cluster, "users.acl", wrong);
        let reply = ask(&cluster, master, &admin, "ACL LOAD");
        assert!(reply.contains(error) && !reply.contains("-secret"), "{reply}");
    }
    // The config's password counts only if the file lists `default`.
    let (cat, second) = ("user cat on >cat-secret +ping", login("default", "second-secret"));
    write_file(&cluster, "users.acl", cat);
    expect(&cluster, master, &admin, "ACL LOAD", "+OK");
    expect(&cluster, master, &second, "PING", "WRONGPASS");
    write_file(&cluster, "users.acl", &format!("{cat}\nuser default on ~* &* +@all"));
    expect(&cluster, master, &admin, "ACL LOAD", "+OK");
    let admin = second;
    expect(&cluster, master, &admin, "ACL SAVE", "+OK");
    for member in 0..3 {
        let users = || ask(&cluster, member, &admin, "ACL USERS");
        eventually("the users arrive", || (users() == "[\"cat\", \"default\"]").then_some(()));
    }
}

#[test]
fn a_cluster_without_users_answers_idle_changes_itself_and_takes_a_later_password() {
    let mut cluster = Cluster::start();
    cluster.wait_until_healthy();
    let (nobody, master) = (Access::default(), cluster.master());
    for member in 0..3 {
        expect(&cluster, member, &nobody, "CONFIG SET requirepass ''", "+OK");
        expect(&cluster, member, &nobody, "ACL DELUSER nobody", ":0");
        expect(&cluster, member, &nobody, "ACL LOAD", "not configured to use an ACL file");
        expect(&cluster, member, &nobody, "ACL SAVE", "not configured to use an ACL file");
    }
    expect(&cluster, cluster.replica(), &nobody, "ACL SETUSER default on", "-MOVED");
    expect(&cluster, master, &nobody, "ACL SETUSER default on", "+OK");

    cluster.stop_all();
    cluster.set_settings("[auth]\npassword_file = \"password\"");
    let (status, error) = cluster.refuses_to_start(0);
    assert!(!status.success() && error.contains("password cannot be read"), "{error}");
    write_file(&cluster, "password", "\u{feff}later-secret \r\n");
    cluster.set_access(login("default", "later-secret"));
    cluster.start_all();
    super::recover::set(&cluster, "key");
    cluster.wait_until_healthy();

    // The password is stored, so it holds without the table.
    cluster.stop_all();
    cluster.set_settings("");
    cluster.start_all();
    cluster.wait_until_healthy();
    (0..3).for_each(|member| expect(&cluster, member, &nobody, "PING", "-NOAUTH"));
}

#[test]
fn an_empty_node_describes_itself_until_a_peer_says_that_there_are_users() {
    let mut cluster = Cluster::start();
    let nobody = Access::default();
    expect(&cluster, cluster.master(), &nobody, "CONFIG SET requirepass secret", "+OK");
    cluster.set_access(login("default", "secret"));
    cluster.wait_until_healthy();
    cluster.stop_all();
    std::fs::remove_dir_all(cluster.dir(0)).expect("remove the directory");

    cluster.start_node(0);
    eventually("the node replies", || (ask(&cluster, 0, &nobody, "PING") == "+PONG").then_some(()));
    expect(&cluster, 0, &nobody, "SUBSCRIBE news", "-LOADING");
    expect(&cluster, 0, &nobody, "SHUTDOWN", "-LOADING");
    // These two nodes cannot elect a master, since only one of them has a vote.
    cluster.start_node(1);
    let is_refused = || ask(&cluster, 0, &nobody, "INFO").starts_with("-LOADING");
    eventually("the node learns that there are users", || is_refused().then_some(()));
    // This request exceeds the limits before a login, which the node cannot check yet.
    expect(&cluster, 0, &nobody, "DEL a b c d e f g h i j k", "-LOADING");
    cluster.start_node(2);
    cluster.wait_until_healthy();
    expect(&cluster, 0, &nobody, "INFO", "-NOAUTH");
}

#[test]
fn recovery_keeps_the_users_unless_it_is_asked_to_reset_them() {
    let mut cluster = Cluster::stopped(3, "[auth]\npassword = \"lost\"");
    cluster.set_access(login("default", "lost"));
    cluster.start_all();
    super::recover::set(&cluster, "key");
    expect(&cluster, cluster.master(), cluster.access(), "ACL SETUSER ann on", "+OK");
    cluster.set_settings("[auth]\npassword = \"new\"");

    for (flags, password, users) in [
        (&["--yes"][..], "lost", "[\"ann\", \"default\"]"),
        (&["--reset-users", "--yes"], "new", "[\"default\"]"),
    ] {
        cluster.wait_until_healthy();
        cluster.kill_all();
        let is_recovered = |member: &usize| recover(&cluster, *member, flags).0;
        let best = (0..3).find(is_recovered).expect("one node has the highest rank");
        for other in (0..3).filter(|other| *other != best) {
            std::fs::remove_dir_all(cluster.dir(other)).expect("remove the directory");
        }
        cluster.set_access(login("default", password));
        cluster.start_all();
        cluster.wait_until_healthy();
        let master = cluster.master();
        expect(&cluster, master, cluster.access(), "ACL USERS", users);
        expect(&cluster, master, cluster.access(), "GET key", "\"yes\"");
        expect(&cluster, master, &Access::default(), "GET key", "-NOAUTH");
    }
}

#[test]
fn an_applied_transaction_kills_its_clients_even_if_its_own_connection_breaks() {
    let (cluster, admin) = (Cluster::single_node(), Access::default());
    expect(&cluster, 0, &admin, "ACL SETUSER ann on >ann-secret +@all", "+OK");
    let ann = Client::connect_with(cluster.address(0), REPLY_TIMEOUT, &login("ann", "ann-secret"));
    let mut ann = ann.expect("log in");
    // The script delays the outcome until the connection is reset.
    let transaction = "MULTI\nEVAL \"for i = 1, 2000000 do end\" 0\nACL SETUSER ann off\n\
                       CLIENT KILL USER ann\nEXEC\n";
    eventually("a transaction is applied", || {
        let mut stream = TcpStream::connect(cluster.address(0)).expect("connect");
        stream.write_all(transaction.as_bytes()).expect("send");
        // Closing a socket with unread replies resets it.
        stream.peek(&mut [0]).expect("a reply");
        drop(stream);
        expect(&cluster, 0, &admin, "INCR barrier", ":");
        ask(&cluster, 0, &admin, "ACL GETUSER ann").contains("\"off\"").then_some(())
    });
    eventually("the user's connection is closed", || ann.call(&["PING"]).err());
}
