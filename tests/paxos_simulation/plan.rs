//! What a seed decides before the run: the cluster's shape, its sizes, and how often what goes wrong.

use fastrand::Rng;

use crate::courses::{
    late_question_after_a_head, voter_forgets_its_promise, wiped_voter_hears_an_old_leader,
};
use crate::faults::{FAULTS, Fault};
use crate::steps::Course;

/// All of a seed's choices.
#[derive(Clone, Debug)]
pub struct Plan {
    pub seed: u64,
    pub seats: usize,
    pub lease_us: u64,
    /// Faults strike for so long; then everything is healed.
    pub faults_us: u64,
    /// Mean time between faults.
    pub fault_every_us: u64,
    /// In the order of [`FAULTS`].
    pub weights: [u32; FAULTS.len()],
    /// Mean time between proposals.
    pub propose_every_us: u64,
    /// The longest time between two ticks of a node.
    pub tick_us_max: u64,
    /// Shares of messages.
    pub lost: f64,
    pub repeated: f64,
    pub late: f64,
    /// Share of the questions for a promise that are late, each to one node.
    pub late_questions: f64,
    pub late_us_max: u64,
    /// How often a candidate's process stands still once it has asked for promises.
    pub stalled_candidates: f64,
    /// The longest sync; 0: saves are durable at once.
    pub sync_us_max: u64,
    /// The longest way of a head from one node to another.
    pub head_us_max: u64,
    /// How far machines' oscillators are off at most.
    pub drift_ppm: i64,
    /// How much faster or slower a time daemon makes the clocks that it steers.
    pub slew_ppm: i64,
    pub chunk_bytes: usize,
    pub window_messages: usize,
    pub window_bytes: usize,
    pub cache_bytes: usize,
    /// One node always has much to apply, and stands for no election.
    pub one_catches_up: bool,
    /// Faults beside those that come by chance.
    pub course: Course,
    /// After the faults one node that leads can send heartbeats only.
    pub ends_with_deaf_leader: bool,
}

impl Plan {
    pub fn new(seed: u64) -> Plan {
        let mut rng = Rng::with_seed(seed ^ 0x0070_a405);
        let lease_us = [500_000, 500_000, 3_000_000][rng.usize(..3)];
        let mut weights = [0; FAULTS.len()];
        // Few kinds, half of them, or most: all together they would hide each other.
        let share = [0.3, 0.6, 0.9][rng.usize(..3)];
        for (weight, fault) in weights.iter_mut().zip(FAULTS) {
            if rng.f64() < share {
                *weight = fault.usual_weight() * [1, 3, 9][rng.usize(..3)];
            }
        }
        weights[FAULTS.iter().position(|fault| *fault == Fault::Head).unwrap_or(0)] += 10;
        let plan = Plan {
            seed,
            seats: [3, 5, 5][rng.usize(..3)],
            lease_us,
            faults_us: rng.u64(4_000_000..12_000_000),
            fault_every_us: [50_000, 100_000, 300_000][rng.usize(..3)],
            weights,
            propose_every_us: [20_000, 100_000, 400_000][rng.usize(..3)],
            tick_us_max: [20_000, 50_000][rng.usize(..2)],
            lost: [0.0, 0.0, 0.02, 0.1][rng.usize(..4)],
            repeated: [0.0, 0.0, 0.05][rng.usize(..3)],
            late: [0.0, 0.02, 0.2][rng.usize(..3)],
            late_questions: [0.0, 0.2, 0.5][rng.usize(..3)],
            late_us_max: [lease_us / 4, 3 * lease_us, 10 * lease_us][rng.usize(..3)],
            stalled_candidates: [0.0, 0.05, 0.2][rng.usize(..3)],
            sync_us_max: [0, 0, 5_000, 100_000][rng.usize(..4)],
            head_us_max: [10_000, lease_us, 4 * lease_us][rng.usize(..3)],
            drift_ppm: [0, 500][rng.usize(..2)],
            slew_ppm: [0, 0, 50_000, 100_000][rng.usize(..4)],
            chunk_bytes: [1, 200, 1 << 20][rng.usize(..3)],
            window_messages: [2, 256][rng.usize(..2)],
            window_bytes: [100, 1 << 20][rng.usize(..2)],
            cache_bytes: [0, 200, 1 << 20][rng.usize(..3)],
            one_catches_up: rng.u8(..3) == 0,
            course: Vec::new(),
            ends_with_deaf_leader: rng.u8(..4) == 0,
        };
        match rng.u8(..16) {
            0 => plan.with_late_question(),
            1 => plan.with_wiped_voter(),
            2 => plan.with_forgetful_voter(),
            _ => plan,
        }
    }

    /// See [`late_question_after_a_head`].
    pub fn with_late_question(self) -> Plan {
        let course = late_question_after_a_head(&mut Rng::with_seed(self.seed));
        Plan { course, one_catches_up: true, head_us_max: 100_000, ..self.calm(5, 500_000) }
    }

    /// See [`wiped_voter_hears_an_old_leader`].
    pub fn with_wiped_voter(self) -> Plan {
        let course = wiped_voter_hears_an_old_leader(&mut Rng::with_seed(self.seed));
        Plan { course, one_catches_up: true, ..self.calm(3, 3_000_000) }
    }

    /// See [`voter_forgets_its_promise`].
    pub fn with_forgetful_voter(self) -> Plan {
        let course = voter_forgets_its_promise(&mut Rng::with_seed(self.seed));
        Plan { course, ..self.calm(3, 500_000) }
    }

    /// Beside the course the same may go wrong as in other lives, a tenth as often. Disks are quick.
    pub fn calm(self, seats: usize, lease_us: u64) -> Plan {
        Plan {
            seats,
            lease_us,
            faults_us: 9_000_000,
            fault_every_us: 10 * self.fault_every_us,
            propose_every_us: 20_000,
            lost: self.lost / 10.0,
            late: self.late / 10.0,
            late_questions: self.late_questions / 10.0,
            stalled_candidates: self.stalled_candidates / 10.0,
            sync_us_max: 0,
            ..self
        }
    }
}
