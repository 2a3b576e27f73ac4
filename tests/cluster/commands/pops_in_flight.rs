//! The node ends a client while its pop is in flight, because the replicas are paused.

use std::net::Shutdown;

use resp::Reply;
use rustix::process::Signal;
use test_support::Cluster;

use super::blocked_clients::popped;
use crate::wire::Wire;

struct Scene {
    cluster: Cluster,
    master: usize,
    admin: Wire,
}

impl Scene {
    fn start() -> Scene {
        let cluster = Cluster::start_with("lease = '2500ms'");
        let (master, admin) = (cluster.master(), Wire::to_master(&cluster));
        Scene { cluster, master, admin }
    }

    fn replicas(&self) -> impl Iterator<Item = usize> {
        (0..3).filter(|member| *member != self.master)
    }

    /// Returns a new connection that has run `setup`, and its id.
    fn connect(&self, setup: &str) -> (Wire, i64) {
        let mut wire = self.admin.another(&self.cluster);
        let Reply::Integer(id) = wire.ask("CLIENT ID") else { panic!("no id") };
        wire.ask(setup);
        (wire, id)
    }

    /// Pauses the replicas, and sends `commands` on `wire`. Returns once the log has them.
    fn hold(&mut self, wire: &mut Wire, commands: &str) {
        self.replicas().for_each(|member| self.cluster.stall(member));
        wire.send(commands);
        self.admin.await_info("queue", 1);
    }

    /// Blocks `worker`, and holds a push for it in flight. Returns the connection of that.
    fn hold_push(&mut self, worker: &mut Wire) -> Wire {
        worker.send("BLPOP jobs 0");
        self.admin.await_info("blocked_clients", 1);
        let (mut producer, _) = self.connect("PING");
        self.hold(&mut producer, "RPUSH jobs job");
        producer
    }

    fn release(&self) {
        self.replicas().for_each(|member| self.cluster.resume(member));
    }
}

#[test]
fn a_client_that_the_node_closes_gets_the_element_that_is_in_flight() {
    let mut scene = Scene::start();
    for how in ["kill", "half-close", "messages"] {
        let setup = if how == "messages" { "HELLO 3; SUBSCRIBE news" } else { "PING" };
        let (mut worker, id) = scene.connect(setup);
        let mut producer = scene.hold_push(&mut worker);
        match how {
            "kill" => {
                assert_eq!(scene.admin.ask(&format!("CLIENT KILL ID {id}")), Reply::Integer(1))
            }
            "half-close" => worker.client().socket().shutdown(Shutdown::Write).expect("it is open"),
            _ => {
                scene.admin.ask("CONFIG SET client-output-buffer-limit \"pubsub 100 0 0\"");
                scene.admin.ask(&vec![format!("PUBLISH news {}", "x".repeat(200)); 3].join("; "));
            }
        }
        scene.admin.ask("PING");
        scene.release();
        assert_eq!(producer.reply(), Reply::Integer(1), "{how}");
        assert_eq!([worker.try_reply(), worker.try_reply()], [Some(popped("jobs", "job")), None]);
    }

    scene.admin.ask("RPUSH jobs job");
    let (mut worker, id) = scene.connect("PING");
    scene.hold(&mut worker, "LPOP jobs");
    assert_eq!(scene.admin.ask(&format!("CLIENT KILL ID {id}")), Reply::Integer(1));
    scene.release();
    assert_eq!([worker.try_reply(), worker.try_reply()], [Some(Reply::bulk("job")), None]);
}

#[test]
fn a_waiter_whose_user_is_deleted_behind_a_push_gets_its_element() {
    let cluster = Cluster::single_node();
    let mut admin = Wire::to_master(&cluster);
    assert_eq!(admin.ask("ACL SETUSER worker on >secret ~* +@all"), Reply::OK);
    let mut worker = admin.another(&cluster);
    assert_eq!(worker.ask("AUTH worker secret"), Reply::OK);
    worker.send("BLPOP jobs 0");
    admin.await_info("blocked_clients", 1);
    assert_eq!(admin.ask("RPUSH jobs job; ACL DELUSER worker"), Reply::Integer(1));
    assert_eq!([worker.try_reply(), worker.try_reply()], [Some(popped("jobs", "job")), None]);
}

#[test]
fn an_element_above_the_output_limit_is_sent_before_the_close() {
    let cluster = Cluster::single_node();
    let (mut admin, job) = (Wire::to_master(&cluster), "x".repeat(50_000));
    let mut worker = admin.another(&cluster);
    worker.send("BLPOP jobs 0");
    admin.await_info("blocked_clients", 1);
    admin.ask("CONFIG SET client-output-buffer-limit \"normal 20000 0 0\"");
    admin.ask(&format!("RPUSH jobs {job}"));
    let expected = Reply::Array(vec![Reply::bulk("jobs"), Reply::bulk(job)]);
    assert!([worker.try_reply(), worker.try_reply()] == [Some(expected), None]);
}

#[test]
fn client_unblock_counts_only_a_worker_that_gets_no_element() {
    let mut scene = Scene::start();
    let (mut worker, id) = scene.connect("PING");
    let mut producer = scene.hold_push(&mut worker);
    assert_eq!(scene.admin.ask(&format!("CLIENT UNBLOCK {id}")), Reply::Integer(0));
    scene.release();
    assert_eq!([producer.reply(), worker.reply()], [Reply::Integer(1), popped("jobs", "job")]);

    worker.send("BLPOP jobs 0");
    scene.admin.await_info("blocked_clients", 1);
    scene.hold(&mut producer, "EVAL \"redis.call('incr', KEYS[2])\" 2 jobs count");
    scene.admin.send(&format!("CLIENT UNBLOCK {id}"));
    scene.release();
    assert_eq!([scene.admin.reply(), worker.reply()], [Reply::Integer(1), Reply::NullArray]);
}

#[test]
fn a_waiter_gets_uncertain_if_the_outcome_does_not_come() {
    for is_stop in [false, true] {
        let mut scene = Scene::start();
        let (mut worker, id) = scene.connect("PING");
        let _producer = scene.hold_push(&mut worker);
        match is_stop {
            true => scene.cluster.signal(scene.master, Signal::TERM),
            false => drop(scene.admin.ask(&format!("CLIENT KILL ID {id}"))),
        }
        let reply = worker.reply();
        assert!(matches!(&reply, Reply::Error(text) if text.starts_with("UNCERTAIN")), "{reply:?}");
        scene.release();
    }
}

#[test]
fn requests_behind_a_waiting_flush_are_refused_when_the_master_steps_down() {
    let mut scene = Scene::start();
    let (mut writer, mut flusher) = (scene.connect("PING").0, scene.connect("PING").0);
    let mut waiting = ["BLPOP jobs 0", "LPOP jobs"].map(|it| (it, scene.connect("PING").0));
    scene.hold(&mut writer, "INCR count");
    flusher.send("FLUSHALL");
    // Nothing shows that a request waits behind another.
    std::thread::sleep(std::time::Duration::from_millis(200));
    waiting.iter_mut().for_each(|(command, wire)| wire.send(command));
    for (command, wire) in &mut waiting {
        let reply = wire.client().receive();
        let is_refusal =
            |it: &Reply| matches!(it, Reply::Error(text) if !text.contains("UNCERTAIN"));
        assert!(reply.as_ref().is_ok_and(is_refusal), "{command}: {reply:?}");
    }
    scene.release();
}
