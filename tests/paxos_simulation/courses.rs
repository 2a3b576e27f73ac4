//! Courses: faults in a certain order, which chance alone hardly ever brings together. All else in such
//! a life, the other faults included, is left to chance.

use fastrand::Rng;

use crate::steps::{Act, Course, When};

/// Five nodes. A candidate has entries that nobody else has, and one promise too few. Another node is
/// elected under a higher ballot, and its entries reach the last voter by a head alone: that one may
/// still promise the candidate, and says that it knows other entries to be chosen.
pub fn late_question_after_a_head(rng: &mut Rng) -> Course {
    let (mut others, behind) = ([0, 1, 2, 3], 4);
    rng.shuffle(&mut others);
    let [candidate, voter, elected, source] = others;
    vec![
        (When::After(700), vec![Act::HandOverTo(source)]),
        (When::Serves(source), vec![Act::Part(behind, others.to_vec())]),
        // The others' logs begin where its own has ended: it needs a head.
        (When::After(80), vec![Act::Heads]),
        (When::After(80), vec![Act::Heads, Act::Join(behind, vec![source])]),
        // The head has to wait until it holds what the last reign chose.
        (
            When::WantsHead(behind),
            vec![Act::HandOverTo(candidate), Act::Part(behind, vec![source])],
        ),
        // What it proposes from now on is in its own log only.
        (When::Serves(candidate), vec![Act::Part(candidate, vec![voter, elected, source])]),
        // All are willing. Its disk holds the question back until only one can hear it: for longer than
        // the canvass and the next step take.
        (
            When::After(80),
            vec![
                Act::Join(candidate, vec![voter, elected, source]),
                Act::Depose,
                Act::HoldDisk(candidate, 10),
                Act::Campaign(candidate),
            ],
        ),
        (
            When::Promised { node: candidate, to: candidate },
            vec![Act::Part(candidate, vec![elected, source])],
        ),
        (
            When::Promised { node: voter, to: candidate },
            vec![Act::Part(candidate, vec![voter]), Act::Campaign(elected)],
        ),
        (
            When::Knows { node: source, of: elected },
            vec![Act::Heads, Act::Join(behind, vec![source])],
        ),
        // The candidate still repeats its question.
        (When::Knows { node: behind, of: elected }, vec![Act::Join(behind, vec![candidate])]),
    ]
}

/// Three nodes. One loses its disk just after it granted a lease, and hears first of the leader before:
/// when that one releases its own lease, this says nothing about the other.
pub fn wiped_voter_hears_an_old_leader(rng: &mut Rng) -> Course {
    let old = rng.usize(..2);
    let (new, wiped) = (1 - old, 2);
    vec![
        (When::After(1_000), vec![Act::HandOverTo(old)]),
        (When::Serves(old), vec![Act::Part(old, vec![new, wiped])]),
        (
            When::Serves(new),
            vec![Act::Wipe(wiped), Act::Part(new, vec![wiped]), Act::Join(old, vec![wiped])],
        ),
        // A life that finds a ballot on its disk may take it for the one that it granted a lease to.
        (When::Follows { node: wiped, leader: old }, vec![Act::End(wiped)]),
        // The new leader's heartbeats would ask both for a lease.
        (When::After(20), vec![Act::JoinForEntries(new, vec![old, wiped])]),
        (When::Votes(wiped), vec![Act::Part(new, vec![old, wiped]), Act::End(old)]),
    ]
}

/// Three nodes. A voter promises a candidate its vote while the old leader is not heard, and forgets it with
/// its process, since its disk holds the promise back. Then the old leader is heard again, and what it has in
/// its log is chosen, of which the candidate, elected by then, knows nothing.
pub fn voter_forgets_its_promise(rng: &mut Rng) -> Course {
    let mut nodes = [0, 1, 2];
    rng.shuffle(&mut nodes);
    let [old, new, voter] = nodes;
    vec![
        (When::After(1_000), vec![Act::HandOverTo(old)]),
        (When::Serves(old), vec![Act::Part(old, vec![new, voter])]),
        // Its lease is over, and nobody has stood for election yet.
        (When::After(510), vec![Act::HoldDisk(voter, 400), Act::Campaign(new)]),
        (
            When::Promised { node: voter, to: new },
            vec![Act::End(voter), Act::Part(new, vec![voter]), Act::Join(old, vec![voter])],
        ),
        (When::After(150), vec![Act::Part(old, vec![voter]), Act::Join(new, vec![voter])]),
    ]
}
