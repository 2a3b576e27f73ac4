//! Parses the clauses of FT.AGGREGATE, and resolves their properties to the columns of rows.
//!
//! The two are separate passes, because PARAMS and DIALECT may follow the clauses that use them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::arguments::{
    Arguments, bad, check_length, invalid, named_paths, property, unknown_or_lacking, unsupported,
};
use super::documents::Selector;
use super::request::{self, PARSE_WORK, Property, Request, Search, not_in_schema, repeated};
use crate::command::limits::limit_error;
use crate::command::outcome::Failure;
use crate::command::parse::{is, shown};
use crate::json::Budget;
use crate::search::aggregate::{Expression, Reducer, Step};
use crate::search::query::{Dialect, Parameters, QueryError};
use crate::search::{FieldKind, Source};

const LACKING_OPTIONS: &[&str] = &["EXPANDER", "EXPLAINSCORE", "PAYLOAD", "WITHSCHEMA"];
/// The rows that SORTBY keeps without MAX or LIMIT, as in Redis.
const SORTED_ROWS: usize = 10;
/// The most GROUPBY clauses that collect lists. Each one can nest values one level deeper, and the
/// code that compares, copies and encodes values is recursive.
const LIST_LEVELS_MAX: usize = 8;

/// A function, its arguments and the name of its result.
type Reduce<'a> = (&'a Bytes, &'a [Bytes], Option<&'a Bytes>);

enum Clause<'a> {
    LoadAll,
    Load(Vec<(Bytes, Bytes)>),
    Apply(&'a Bytes, &'a Bytes),
    Filter(&'a Bytes),
    Group(&'a [Bytes], Vec<Reduce<'a>>),
    Sort(&'a [Bytes], Option<usize>),
    Limit((usize, usize)),
}

/// The arguments of FT.AGGREGATE after the query.
#[derive(Default)]
pub(super) struct Call<'a> {
    pub(super) request: Request,
    pub(super) has_cursor: bool,
    adds_scores: bool,
    clauses: Vec<Clause<'a>>,
}

impl<'a> Call<'a> {
    pub(super) fn parse(mut args: Arguments<'a>) -> Result<Call<'a>, Failure> {
        let mut call = Call::default();
        while let [next, ..] = args.0 {
            if let Some(clause) = clause(&mut args)? {
                call.clauses.push(clause);
                check_length("an aggregation", call.clauses.len())?;
            } else if args.accept("ADDSCORES") {
                call.adds_scores = true;
            } else if args.accept("WITHCURSOR") {
                call.has_cursor = true;
                while let Some(option) = ["COUNT", "MAXIDLE"].into_iter().find(|it| args.accept(it))
                {
                    args.count(option)?;
                }
            } else if !call.request.option(&mut args)? {
                return Err(unknown_or_lacking(next, LACKING_OPTIONS));
            }
        }
        Ok(call)
    }
}

fn alias<'a>(args: &mut Arguments<'a>) -> Result<Option<&'a Bytes>, Failure> {
    args.accept("AS").then(|| args.take().ok_or_else(|| invalid("AS needs argument"))).transpose()
}

fn clause<'a>(args: &mut Arguments<'a>) -> Result<Option<Clause<'a>>, Failure> {
    Ok(Some(if args.accept("LOAD") {
        match args.accept("*") {
            true => Clause::LoadAll,
            false => Clause::Load(named_paths("LOAD", args.list("LOAD")?)?),
        }
    } else if args.accept("APPLY") {
        let text = args.value("APPLY/FILTER")?;
        Clause::Apply(text, alias(args)?.unwrap_or(text))
    } else if args.accept("FILTER") {
        Clause::Filter(args.value("APPLY/FILTER")?)
    } else if args.accept("GROUPBY") {
        let (names, mut reducers) = (args.list("GROUPBY")?, Vec::new());
        while args.accept("REDUCE") {
            reducers.push((args.value("REDUCE")?, args.list("REDUCE")?, alias(args)?));
            check_length("GROUPBY", reducers.len())?;
        }
        Clause::Group(names, reducers)
    } else if args.accept("SORTBY") {
        let keys = args.list("SORTBY")?;
        Clause::Sort(keys, args.accept("MAX").then(|| args.count("MAX")).transpose()?)
    } else if args.accept("LIMIT") {
        Clause::Limit(request::limit(args)?)
    } else {
        return Ok(None);
    }))
}

/// What a column of a document's row starts with.
pub(super) enum Input {
    Property(Property),
    Score,
    Loaded {
        selector: Selector,
        is_numeric: bool,
    },
    /// `LOAD *`: a list of the document's names and values in turn.
    Everything,
    /// A later APPLY computes the column.
    Nothing,
}

/// The columns of the first rows, the steps, and the names of the columns of the last rows.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) inputs: Vec<Input>,
    pub(super) steps: Vec<Step>,
    /// The column of [`Input::Everything`] has no name.
    pub(super) names: Vec<Option<Bytes>>,
}

struct Planner<'s, 'v, 'a, 'm> {
    search: &'s Search<'v, 'a>,
    budget: &'s mut Budget<'m>,
    plan: Plan,
    columns: BTreeMap<Bytes, usize>,
    /// Whether the rows are groups, which have no document to load from.
    is_grouped: bool,
    loads_all: bool,
    /// The path of each loaded column, by its name.
    paths: BTreeMap<Bytes, Bytes>,
    /// The latest step since the last GROUPBY that sorts or limits, and whether it has had a LIMIT.
    arrangement: Option<(usize, bool)>,
    list_levels: usize,
}

impl Plan {
    pub(super) fn new(search: &Search, call: &Call, budget: &mut Budget) -> Result<Plan, Failure> {
        let mut planner = Planner {
            search,
            budget,
            plan: Plan::default(),
            columns: BTreeMap::new(),
            is_grouped: false,
            loads_all: false,
            paths: BTreeMap::new(),
            arrangement: None,
            list_levels: 0,
        };
        for (at, distance) in search.query.distances.iter().enumerate() {
            planner.add(distance.name.clone(), Input::Property(Property::Distance(at)))?;
        }
        if call.adds_scores {
            planner.add("__score".into(), Input::Score)?;
        }
        let options = &call.request.options;
        for clause in &call.clauses {
            let loads = matches!(clause, Clause::Load(_) | Clause::LoadAll);
            if loads && planner.is_grouped {
                return Err(invalid("LOAD cannot be applied after projectors or reducers"));
            }
            let is_json = search.index.schema.source == Source::Json;
            if loads && is_json && options.dialect == Dialect::Three {
                return Err(unsupported("LOAD from JSON documents in DIALECT 3 or 4"));
            }
            planner.clause(clause, &options.parameters)?;
        }
        Ok(planner.plan)
    }
}

impl Planner<'_, '_, '_, '_> {
    fn clause(&mut self, clause: &Clause, parameters: &Parameters) -> Result<(), Failure> {
        let step = match clause {
            Clause::LoadAll => {
                if !std::mem::replace(&mut self.loads_all, true) {
                    self.plan.names.push(None);
                    self.plan.inputs.push(Input::Everything);
                }
                return Ok(());
            }
            Clause::Load(paths) => {
                return paths.iter().try_for_each(|(path, name)| self.load(path, name).map(drop));
            }
            Clause::Apply(text, name) => {
                let expression = self.expression(text, parameters)?;
                let column = match self.columns.get(*name) {
                    Some(column) => *column,
                    None => self.add((*name).clone(), Input::Nothing)?,
                };
                Step::Apply(expression, column)
            }
            Clause::Filter(text) => Step::Filter(self.expression(text, parameters)?),
            Clause::Group(names, reducers) => self.group(names, reducers)?,
            Clause::Sort(list, most) => return self.sort(list, *most),
            Clause::Limit(limit) => {
                self.limit(*limit);
                return Ok(());
            }
        };
        self.plan.steps.push(step);
        Ok(())
    }

    /// As in Redis, a LIMIT sets the page of the preceding SORTBY, and replaces a LIMIT directly
    /// before it. Any other LIMIT is a step of its own.
    fn limit(&mut self, limit: (usize, usize)) {
        let steps = &mut self.plan.steps;
        let at = match self.arrangement {
            Some((at, has_limit)) if !has_limit || at + 1 == steps.len() => at,
            _ => steps.len(),
        };
        match steps.get_mut(at) {
            Some(Step::Arrange { offset, count, .. }) => (*offset, *count) = limit,
            _ => steps.push(Step::Arrange { keys: Vec::new(), offset: limit.0, count: limit.1 }),
        }
        self.arrangement = Some((at, true));
    }

    /// Adds a column, and returns its position.
    fn add(&mut self, name: Bytes, input: Input) -> Result<usize, Failure> {
        let column = self.plan.names.len();
        check_length("a row", column + 1)?;
        if self.columns.insert(name.clone(), column).is_some() {
            return Err(repeated(&name));
        }
        self.plan.names.push(Some(name));
        self.plan.inputs.extend((!self.is_grouped).then_some(input));
        Ok(column)
    }

    fn load(&mut self, path: &Bytes, name: &Bytes) -> Result<usize, Failure> {
        if let Some(column) = self.columns.get(name) {
            let earlier = self.paths.get(name).unwrap_or(name);
            let is_same = self.search.is_same_path(earlier, path);
            return if is_same { Ok(*column) } else { Err(repeated(name)) };
        }
        self.paths.insert(name.clone(), path.clone());
        if let Some(at) = self.search.distance_named(path) {
            return self.add(name.clone(), Input::Property(Property::Distance(at)));
        }
        let schema = &self.search.index.schema;
        let is_numeric = schema.field(path).is_some_and(|it| it.1.kind == FieldKind::Numeric);
        let selector = Selector::new(schema, path, self.budget)?;
        self.add(name.clone(), Input::Loaded { selector, is_numeric })
    }

    /// Returns the column of a property. A field of the schema needs no LOAD.
    fn column(&mut self, name: &Bytes) -> Result<usize, Failure> {
        if let Some(column) = self.columns.get(name) {
            return Ok(*column);
        }
        match self.search.property(name)? {
            _ if self.is_grouped => Err(not_in_schema(name)),
            _ if self.loads_all || name == "__key" => self.load(name, name),
            Some(property) => self.add(name.clone(), Input::Property(property)),
            None => Err(not_in_schema(name)),
        }
    }

    fn expression(&mut self, text: &[u8], parameters: &Parameters) -> Result<Expression, Failure> {
        self.budget.scan(PARSE_WORK * text.len())?;
        self.budget.hold(PARSE_WORK * text.len())?;
        let mut refusal = None;
        let parsed = Expression::parse(text, parameters, &mut |name| {
            self.column(&Bytes::copy_from_slice(name)).map_err(|failure| {
                refusal = Some(failure);
                QueryError::Invalid(String::new())
            })
        });
        parsed.map_err(|error| refusal.unwrap_or_else(|| error.into()))
    }

    fn sort(&mut self, list: &[Bytes], most: Option<usize>) -> Result<(), Failure> {
        let (mut list, mut keys, mut columns) = (Arguments(list), Vec::new(), BTreeSet::new());
        while let Some(name) = list.take() {
            if !name.starts_with(b"@") {
                let text = format!("MISSING ASC or DESC after sort field ({})", shown(name));
                return Err(invalid(text));
            }
            let key = (self.column(&property(name))?, list.descends());
            // A repeated column cannot change the order, and comparing it again is not charged.
            if columns.insert(key.0) {
                keys.push(key);
            }
        }
        // A LIMIT directly before SORTBY applies to the sorted rows.
        let steps = self.plan.steps.len();
        let (offset, count) = match self.plan.steps.last() {
            Some(Step::Arrange { keys, offset, count }) if keys.is_empty() => {
                let limit = (*offset, *count);
                self.plan.steps.pop();
                limit
            }
            Some(Step::Arrange { .. }) => {
                return Err(invalid(
                    "Multiple SORTBY steps are not allowed. Sort multiple fields in a single step",
                ));
            }
            _ => (0, SORTED_ROWS),
        };
        self.arrangement = Some((self.plan.steps.len(), self.plan.steps.len() < steps));
        let count = most.filter(|most| *most > 0).unwrap_or(count);
        self.plan.steps.push(Step::Arrange { keys, offset, count });
        Ok(())
    }

    fn group(&mut self, properties: &[Bytes], calls: &[Reduce]) -> Result<Step, Failure> {
        let (mut names, mut columns, mut reducers) = (Vec::new(), Vec::new(), Vec::new());
        for name in properties {
            if !name.starts_with(b"@") {
                let why = format!("Unknown property `{0}`. Did you mean `@{0}`?", shown(name));
                return Err(bad("GROUPBY", &why));
            }
            columns.push(self.column(&property(name))?);
            names.push(property(name));
        }
        for (function, list, alias) in calls {
            reducers.push(self.reducer(function, Arguments(list))?);
            names.push(alias.cloned().unwrap_or_else(|| {
                let list = list.iter().map(property).collect::<Vec<_>>().join(&b',');
                [b"__generated_alias", &function[..], &list].concat().to_ascii_lowercase().into()
            }));
        }
        let collects =
            |it: &(Reducer, _)| matches!(it.0, Reducer::ToList | Reducer::RandomSample(_));
        self.list_levels += usize::from(reducers.iter().any(collects));
        if self.list_levels > LIST_LEVELS_MAX {
            return Err(limit_error(format!(
                "an aggregation may have {LIST_LEVELS_MAX} GROUPBY clauses with TOLIST or RANDOM_SAMPLE"
            )));
        }
        (self.is_grouped, self.arrangement) = (true, None);
        self.columns.clear();
        self.plan.names.clear();
        names.into_iter().try_for_each(|name| self.add(name, Input::Nothing).map(drop))?;
        Ok(Step::Group(columns, reducers))
    }

    /// Returns a reducer, and the column that it reads.
    fn reducer(&mut self, name: &[u8], mut list: Arguments) -> Result<(Reducer, usize), Failure> {
        let option = shown(name).to_ascii_uppercase();
        let subject = if is(name, "COUNT") { None } else { Some(list.value(&option)?) };
        let reducer = match option.as_str() {
            "COUNT" => Reducer::Count,
            "COUNT_DISTINCT" | "COUNT_DISTINCTISH" => Reducer::CountDistinct,
            "SUM" => Reducer::Sum,
            "MIN" => Reducer::Min,
            "MAX" => Reducer::Max,
            "AVG" => Reducer::Avg,
            "STDDEV" => Reducer::StdDev,
            "TOLIST" => Reducer::ToList,
            "RANDOM_SAMPLE" => Reducer::RandomSample(list.count(&option)?),
            "QUANTILE" => match list.number(&option)? {
                fraction @ 0.0..=1.0 => Reducer::Quantile(fraction),
                _ => return Err(invalid("Percentage must be between 0.0 and 1.0")),
            },
            "FIRST_VALUE" if list.accept("BY") => {
                let column = self.column(&property(list.value(&option)?))?;
                Reducer::FirstValue { by: Some((column, list.descends())) }
            }
            "FIRST_VALUE" => Reducer::FirstValue { by: None },
            _ => return Err(unsupported(format!("the reducer {option}"))),
        };
        if let Some(extra) = list.take() {
            return Err(bad(&option, &format!("Unknown argument `{}`", shown(extra))));
        }
        Ok((reducer, subject.map_or(Ok(0), |subject| self.column(&property(subject)))?))
    }
}
