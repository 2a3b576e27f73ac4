//! What clients hear that take a node for a Sentinel, when the master is lost, handed over, or back.

use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, eventually};

/// One who listens to everything, and what was heard so far under the name `mymaster`, or under none.
struct Listener {
    client: Client,
    heard: Vec<(String, String)>,
}

impl Listener {
    fn at(cluster: &Cluster, seat: usize) -> Listener {
        let mut client = Client::connect(cluster.address(seat), WAIT_TIMEOUT).expect("it listens");
        client.call(&["PSUBSCRIBE", "*"]).expect("an answer");
        Listener { client, heard: Vec::new() }
    }

    /// Listens until such an event has come; returns its message.
    fn hear(&mut self, channel: &str, part: &str) -> String {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            self.client.set_timeout(deadline.saturating_duration_since(Instant::now()));
            let event = self.client.receive().unwrap_or_else(|error| {
                panic!("{error}, waiting for {channel} with {part:?}; heard {:?}", self.heard)
            });
            let (Reply::Array(parts) | Reply::Push(parts)) = event else { panic!("{event:?}") };
            let text = |at: usize| match &parts[at] {
                Reply::Bulk(text) => String::from_utf8_lossy(text).into_owned(),
                other => panic!("{other:?}"),
            };
            let (name, message) = (text(2), text(3));
            // The same comes again under the cluster's id.
            if message.split(' ').any(|word| word == "test") {
                continue;
            }
            self.heard.push((name.clone(), message.clone()));
            if name == channel && message.contains(part) {
                return message;
            }
        }
    }

    fn channels(&self) -> Vec<&str> {
        self.heard.iter().map(|(channel, _)| channel.as_str()).collect()
    }
}

/// Whether these are all there, in this order, among others.
fn in_order(all: &[&str], wanted: &[&str]) -> bool {
    let mut all = all.iter();
    wanted.iter().all(|wanted| all.any(|channel| channel == wanted))
}

#[test]
fn a_lost_master_is_told_as_sentinel_tells_it() {
    let mut cluster = Cluster::start();
    let master = cluster.master();
    let mut listeners: Vec<Listener> =
        (0..3).filter(|seat| *seat != master).map(|seat| Listener::at(&cluster, seat)).collect();
    let old = format!("127.0.0.1 {}", cluster.port(master));
    let replica = cluster.replica();
    cluster.kill(master);
    // Whoever asks before the lease is over must not take it for a master that answers.
    eventually("the lost master is flagged, or replaced", || {
        let described = cluster.redis_cli(replica, &["sentinel", "master", "mymaster"]);
        let answers = described.contains("\nflags\nmaster\n");
        (!answers || !described.contains(&old.replace(' ', "\nport\n"))).then_some(())
    });
    for listener in &mut listeners {
        let switch = listener.hear("+switch-master", &old);
        let new =
            switch.strip_prefix(&format!("mymaster {old} ")).expect("the old one, then the new");
        // node-redis looks for the master again when it hears one of these, and not of the switch.
        let replica = listener.hear("+slave", &old);
        assert!(replica.ends_with(&format!("@ mymaster {new}")), "{replica}");
        listener.hear("+sdown", "slave");
        let told = listener.channels();
        let order =
            ["+sdown", "+odown", "+new-epoch", "+switch-master", "+slave", "+slave", "+sdown"];
        assert!(in_order(&told, &order), "{told:?}");
    }
    let led = listeners.iter().filter(|it| it.channels().contains(&"+failover-end")).count();
    assert_eq!(led, 1, "the new master has led the failover");
    cluster.start_node(master);
    for listener in &mut listeners {
        listener.hear("-sdown", &old);
    }
}

#[test]
fn a_handover_is_told_without_anybody_being_down() {
    let cluster = Cluster::start();
    let (master, target) = (cluster.master(), cluster.replica());
    let mut listeners: Vec<Listener> = (0..3).map(|seat| Listener::at(&cluster, seat)).collect();
    assert_eq!(cluster.redis_cli(target, &["sentinel", "failover", "mymaster"]), "OK");
    for listener in &mut listeners {
        listener.hear("+switch-master", cluster.port(master));
        listener.hear("+slave", cluster.port(master));
        let told = listener.channels();
        assert!(!told.contains(&"+odown"), "{told:?}");
    }
}

#[test]
fn the_last_master_is_named_while_there_is_none() {
    let mut cluster = Cluster::start();
    let master = cluster.master();
    let last = cluster.replica();
    let port = cluster.port(master).to_owned();
    let mut listener = Listener::at(&cluster, last);
    (0..3).filter(|seat| *seat != last).for_each(|seat| cluster.kill(seat));
    listener.hear("+odown", &port);
    let ask = |name: &str| {
        let asked = Instant::now();
        let answer = cluster.redis_cli(last, &["sentinel", "get-master-addr-by-name", name]);
        assert!(asked.elapsed() < Duration::from_secs(1), "{:?}", asked.elapsed());
        answer
    };
    assert_eq!(ask("mymaster"), format!("127.0.0.1\n{port}"));
    assert_eq!(ask("nosuch"), "");
}
