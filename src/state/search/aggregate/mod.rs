//! The steps of FT.AGGREGATE, through which rows pass one at a time.
//!
//! Only a step that groups or sorts keeps rows, so memory follows the groups and the limits. The
//! result depends only on the rows and their order.

mod expression;
mod functions;
mod reducers;
mod value;

use std::collections::BTreeMap;

pub use self::expression::Expression;
pub use self::reducers::Reducer;
use self::reducers::State;
pub use self::value::{Value, format_number, parse_number};
use super::query::QueryError;
use super::top::Top;
use crate::json::Budget;

/// The work of passing a row through a step, in the unit of [`Budget::scan`].
const ROW_WORK: usize = 128;

/// The properties of a row by column. Columns past its end are missing.
pub type Row = Vec<Value>;

/// One step of an aggregation.
#[derive(Debug)]
pub enum Step {
    /// Stores the value of the expression in the column.
    Apply(Expression, usize),
    /// Keeps the rows for which the expression is true.
    Filter(Expression),
    /// Replaces the rows by one for each distinct value of the columns, in the order of those
    /// values. A new row has those values, and then the result of each reducer for its column.
    Group(Vec<usize>, Vec<(Reducer, usize)>),
    /// Sorts the rows, and keeps some of them. Equal rows keep their order.
    Arrange {
        /// The columns to sort by, each with whether it descends.
        keys: Vec<(usize, bool)>,
        /// The number of rows to skip.
        offset: usize,
        /// The number of rows to keep after those.
        count: usize,
    },
}

/// What a step has kept.
enum Kept {
    Nothing,
    Groups(BTreeMap<Row, Vec<State>>),
    /// Each row comes with its position among those that reached the step.
    Rows(Top<(Row, usize)>),
}

/// A running aggregation.
pub struct Pipeline<'s> {
    steps: &'s [Step],
    kept: Vec<Kept>,
    /// The number of rows that have reached each step.
    counts: Vec<usize>,
    results: Vec<Row>,
}

fn column(row: &[Value], column: usize) -> &Value {
    row.get(column).unwrap_or(&Value::Missing)
}

fn row_bytes(row: &[Value]) -> usize {
    size_of::<Row>() + row.iter().map(Value::bytes).sum::<usize>()
}

fn order(
    keys: &[(usize, bool)],
) -> impl Fn(&(Row, usize), &(Row, usize)) -> std::cmp::Ordering + '_ {
    move |(one, one_position), (other, other_position)| {
        let mut orders =
            keys.iter().map(|(at, down)| column(one, *at).sort_order(column(other, *at), *down));
        orders.find(|order| order.is_ne()).unwrap_or(one_position.cmp(other_position))
    }
}

impl<'s> Pipeline<'s> {
    /// Starts an aggregation without rows.
    pub fn new(steps: &'s [Step]) -> Pipeline<'s> {
        let kept = steps.iter().map(|step| match step {
            Step::Apply(..) | Step::Filter(_) => Kept::Nothing,
            Step::Group(..) => Kept::Groups(BTreeMap::new()),
            Step::Arrange { offset, count, .. } => {
                Kept::Rows(Top::new(offset.saturating_add(*count)))
            }
        });
        Pipeline { steps, kept: kept.collect(), counts: vec![0; steps.len()], results: Vec::new() }
    }

    /// Passes a row to the first step.
    pub fn push(&mut self, row: Row, budget: &mut Budget) -> Result<(), QueryError> {
        self.push_from(0, row, budget)
    }

    fn push_from(
        &mut self,
        first: usize,
        mut row: Row,
        budget: &mut Budget,
    ) -> Result<(), QueryError> {
        for at in first..self.steps.len() {
            budget.scan(ROW_WORK)?;
            self.counts[at] += 1;
            match (&self.steps[at], &mut self.kept[at]) {
                (Step::Apply(expression, column), _) => {
                    let value = expression.evaluate(&row, budget)?;
                    row.resize(row.len().max(column + 1), Value::Missing);
                    row[*column] = value;
                    budget.scan(row.len())?;
                    budget.briefly(|budget| budget.hold(row_bytes(&row)))?;
                }
                (Step::Filter(expression), _) => {
                    if !expression::is_true(&expression.evaluate(&row, budget)?) {
                        return Ok(());
                    }
                }
                (Step::Group(columns, reducers), Kept::Groups(groups)) => {
                    return add_to_group(groups, columns, reducers, &row, budget);
                }
                (Step::Arrange { keys, .. }, Kept::Rows(top)) => {
                    let bytes = row_bytes(&row) + keys.len();
                    return Ok(top.push((row, self.counts[at]), bytes, order(keys), budget)?);
                }
                _ => unreachable!("`new` gives each step its own kind of state"),
            }
        }
        budget.hold(row_bytes(&row))?;
        self.results.push(row);
        Ok(())
    }

    /// Returns the resulting rows, after their number before a final limit.
    pub fn finish(mut self, budget: &mut Budget) -> Result<(usize, Vec<Row>), QueryError> {
        for (at, step) in self.steps.iter().enumerate() {
            match (step, std::mem::replace(&mut self.kept[at], Kept::Nothing)) {
                (Step::Group(_, reducers), Kept::Groups(groups)) => {
                    for (mut row, states) in groups {
                        budget.release(group_bytes(&row, reducers));
                        let results = reducers.iter().zip(states);
                        row.extend(results.map(|((reducer, _), state)| reducer.finish(state)));
                        self.push_from(at + 1, row, budget)?;
                    }
                }
                (Step::Arrange { keys, offset, .. }, Kept::Rows(top)) => {
                    for (row, _) in top.into_sorted(order(keys), budget)?.skip(*offset) {
                        self.push_from(at + 1, row, budget)?;
                    }
                }
                _ => {}
            }
        }
        let total = match (self.steps.last(), self.counts.last()) {
            (Some(Step::Arrange { .. }), Some(count)) => *count,
            _ => self.results.len(),
        };
        Ok((total, self.results))
    }
}

fn group_bytes(key: &[Value], reducers: &[(Reducer, usize)]) -> usize {
    2 * size_of::<Row>() + row_bytes(key) + reducers.len() * size_of::<State>()
}

fn add_to_group(
    groups: &mut BTreeMap<Row, Vec<State>>,
    columns: &[usize],
    reducers: &[(Reducer, usize)],
    row: &[Value],
    budget: &mut Budget,
) -> Result<(), QueryError> {
    let mut key = Row::with_capacity(columns.len());
    for value in columns.iter().map(|at| column(row, *at)) {
        budget.scan(4 * value.bytes())?;
        key.push(if value.exists() { value.clone() } else { Value::Null });
    }
    if !groups.contains_key(&key) {
        budget.hold(group_bytes(&key, reducers))?;
    }
    let states = groups.entry(key).or_default();
    states.resize_with(reducers.len(), State::default);
    for ((reducer, at), state) in reducers.iter().zip(states) {
        reducer.add(state, column(row, *at), row, budget)?;
    }
    Ok(())
}
