//! Applies chosen entries to the store and replies to the clients that wait for them.

mod applier;
mod counts;
mod debtors;
mod deferred;
mod follower;
mod overhead;
mod users;

pub use applier::{Applier, ClusterListener};
pub use counts::AppliedCounts;
pub use debtors::Debtors;
pub use follower::CommandSink;
pub use users::UsersNeeded;
