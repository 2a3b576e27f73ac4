//! FT.AGGREGATE: turns each matching document into a row, and passes it through the steps.

use std::collections::BTreeSet;

use bytes::Bytes;
use resp::Reply;

use super::arguments::Arguments;
use super::documents::{Form, Loaded};
use super::plan::{Call, Input, Plan};
use super::request::{Hit, Search};
use super::results::Results;
use crate::command::context::ReadContext;
use crate::command::json::metering::metered;
use crate::command::outcome::{Failure, Outcome};
use crate::json::Budget;
use crate::keyspace::Metering;
use crate::search::aggregate::{Pipeline, Row, Value};
use crate::search::scoring::Scoring;

fn row(
    search: &Search,
    inputs: &[Input],
    scoring: Option<&Scoring>,
    hit: &Hit,
    budget: &mut Budget,
) -> Result<Row, Failure> {
    let view = search.view;
    let reads_key = inputs.iter().any(|it| matches!(it, Input::Loaded { .. } | Input::Everything));
    let loaded = reads_key.then(|| Loaded::open(view, &hit.found.key)).transpose()?;
    let mut row = Row::with_capacity(inputs.len());
    for input in inputs {
        let value = match (input, &loaded, scoring) {
            (Input::Property(property), ..) => search.value(hit, *property)?,
            (Input::Score, _, Some(scoring)) => {
                let score = scoring.score(&hit.found.document, budget);
                Value::number(score?)
            }
            (Input::Loaded { selector, is_numeric }, Some(loaded), _) => {
                let value = loaded.get(selector, Form::First, budget)?;
                is_numeric.then(|| value.to_number()).flatten().map_or(value, Value::number)
            }
            (Input::Everything, Some(loaded), _) => {
                let all = loaded.all(Form::First)?.into_iter();
                Value::List(all.flat_map(|(name, value)| [Value::Text(name), value]).collect())
            }
            _ => Value::Missing,
        };
        view.charge_element(value.bytes())?;
        budget.scan(value.bytes())?;
        row.push(value);
    }
    Ok(row)
}

/// Names the values of a row. A column hides a field of `LOAD *` with the same name.
fn fields(names: &[Option<Bytes>], taken: &BTreeSet<&Bytes>, row: Row) -> Vec<(Bytes, Value)> {
    let mut fields = Vec::new();
    for column in names.iter().zip(row) {
        match column {
            (Some(name), value) => fields.push((name.clone(), value)),
            (None, Value::List(all)) => {
                let mut all = all.into_iter();
                while let (Some(Value::Text(name)), Some(value)) = (all.next(), all.next()) {
                    if !taken.contains(&name) {
                        fields.push((name, value));
                    }
                }
            }
            (None, _) => {}
        }
    }
    fields
}

pub(super) fn aggregate(context: &ReadContext, args: &[Bytes]) -> Outcome {
    let call = Call::parse(Arguments(&args[3..]))?;
    metered(&**context, |budget| run(context, args, &call, budget))
}

fn run(context: &ReadContext, args: &[Bytes], call: &Call, budget: &mut Budget) -> Outcome {
    let search = Search::open(context, args, &call.request, budget)?;
    let (view, plan) = (search.view, Plan::new(&search, call, budget)?);
    let needs_scores = plan.inputs.iter().any(|input| matches!(input, Input::Score));
    let scoring = needs_scores.then(|| search.scoring()).transpose()?;
    let mut pipeline = Pipeline::new(&plan.steps);
    view.briefly(|| {
        search.each_hit(|hit| {
            let row = view.briefly(|| row(&search, &plan.inputs, scoring.as_ref(), hit, budget))?;
            pipeline.push(row, budget).map_err(Failure::from)
        })
    })?;
    let (total, rows) = pipeline.finish(budget)?;
    let (mut results, taken) = (Results::new(total), plan.names.iter().flatten().collect());
    for row in rows {
        results.push(view, None, None, Some(fields(&plan.names, &taken, row)))?;
    }
    // All rows come from one view, so the first reply has them all. Cursor 0 tells the client so.
    Ok(match call.has_cursor {
        true => Reply::Array(vec![results.finish(), Reply::Integer(0)]),
        false => results.finish(),
    })
}
