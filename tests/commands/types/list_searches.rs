//! LREM and LINSERT load only the large elements that may be the wanted one.

use resp::Reply;

use crate::support::client::Client;
use crate::support::map::traffic_of;

fn element(number: usize) -> String {
    format!("{number:03}{}", "x".repeat(1500))
}

#[test]
fn a_search_reads_little_of_the_elements_that_it_passes() {
    for (call, rest, reply) in [
        ("LREM l 1", "", 1),
        ("LREM l -1", "", 1),
        ("LREM l 0", "", 1),
        ("LINSERT l AFTER", " new", 401),
    ] {
        let mut client = Client::new();
        client.run_with("RPUSH l", &(0..400).map(element).collect::<Vec<_>>());
        let (found, traffic) = traffic_of(|| client.run(&format!("{call} {}{rest}", element(200))));
        assert_eq!(found, Reply::Integer(reply), "{call}");
        assert!(traffic.read < 400 * 150, "{call}: {traffic:?}");
    }
}

#[test]
fn elements_that_differ_only_behind_their_prefix_are_told_apart() {
    let rng = &mut fastrand::Rng::with_seed(1);
    let long = "x".repeat(1500);
    let all = [
        format!("{long}a"),
        format!("{long}b"),
        format!("a{long}"),
        long,
        "\0".into(),
        String::new(),
    ];
    for _ in 0..60 {
        let mut client = Client::new();
        let mut list: Vec<&String> = (0..60).map(|_| &all[rng.usize(..all.len())]).collect();
        client.run_with("RPUSH l", &list);
        let (wanted, count) = (&all[rng.usize(..all.len())], rng.isize(-3..=3));
        let mut ranks: Vec<usize> = (0..list.len()).filter(|at| list[*at] == wanted).collect();
        match count {
            0 => {}
            1.. => ranks.truncate(count.unsigned_abs()),
            _ => _ = ranks.drain(..ranks.len().saturating_sub(count.unsigned_abs())),
        }
        ranks.iter().rev().for_each(|at| _ = list.remove(*at));
        let removed = client.run_with(&format!("LREM l {count}"), &[wanted]);
        assert_eq!(removed, Reply::Integer(ranks.len() as i64));
        let rest = list.into_iter().map(|it| Reply::bulk(it.clone())).collect();
        assert!(client.run("LRANGE l 0 -1") == Reply::Array(rest), "{count}");
        client.verify();
    }
}
