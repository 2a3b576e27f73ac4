//! Ends a query that takes too long: a read by its TIMEOUT, and a query in a log entry by its steps,
//! because all nodes must stop it at the same point.

use std::time::Duration;

use super::arguments::invalid;
use crate::command::json::metering::metered;
use crate::command::limits::{QUERY_STEPS_MAX, limit_error};
use crate::command::outcome::Outcome;
use crate::json::Budget;
use crate::keyspace::View;

/// Runs `query` with a budget that charges `view`.
pub(super) fn bounded(
    view: &View,
    timeout: Option<Duration>,
    query: impl FnOnce(&mut Budget) -> Outcome,
) -> Outcome {
    let (meter, run) = (view.meter(), || metered(view, query));
    if let Some((pace, timeout)) = meter.pace().zip(timeout) {
        pace.begin_timeout(timeout);
        let outcome = run();
        if !pace.end_timeout() {
            return outcome;
        }
        meter.take_exceeded();
        return Err(invalid("SEARCH_TIMEOUT Timeout limit was reached"));
    }
    // Queries on an index without posting lists take far more steps. The upgrade is automatic, so they
    // keep their old limit until the index is converted.
    if !view.rules().bounds_queries || view.item_meter().is_none() || view.has_old_indexes()? {
        return run();
    }
    meter.run_query(QUERY_STEPS_MAX, run).unwrap_or_else(|| {
        Err(limit_error(format!(
            "the queries of a transaction or script that writes may take {QUERY_STEPS_MAX} steps \
             (narrow the query, run it before the write, or wait while FT.INFO shows indexing)"
        )))
    })
}
