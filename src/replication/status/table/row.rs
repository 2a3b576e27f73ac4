//! A row of the table, and the metrics and fields of the page that the rows yield.

use serde_json::{Map, Value};

use crate::status::NodeInfo;
use crate::status::figure::Figure;

/// One figure, and its name in each output that has it.
pub(in crate::status) struct Row {
    pub get: fn(&NodeInfo) -> Box<dyn Figure>,
    /// Takes the text of INFO, and ignores a malformed one.
    pub set: fn(&mut NodeInfo, &str),
    pub info: Option<&'static str>,
    /// What INFO shows for an empty text. With `None`, it leaves the field out.
    pub empty: Option<&'static str>,
    page: Option<(Part, &'static str)>,
    /// The kind, the name and the help text.
    metric: Option<(Kind, &'static str, &'static str)>,
    label: Option<&'static str>,
    divisor: f64,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Gauge,
    Counter,
    Presence,
}

/// A part of a node's report on the status page.
#[derive(Clone, Copy, PartialEq)]
pub enum Part {
    /// The figures that the node knows without its store and its disk.
    Immediate,
    /// The other figures, which are measured in the background.
    Usage,
}

/// Begins the row of a field of [`NodeInfo`].
macro_rules! field {
    ($($path:ident).+) => {
        Row::new(|node| Box::new(Clone::clone(&node.$($path).+)), |node, text| {
            if let Some(value) = $crate::status::figure::Figure::from_text(text) {
                node.$($path).+ = value;
            }
        })
    };
}

/// Begins the row of a figure that follows from other fields.
macro_rules! computed {
    (|$node:ident| $value:expr) => {
        Row::new(|$node| Box::new($value), |_, _| {})
    };
    ($function:ident) => {
        computed!(|node| $function(node))
    };
}

pub(super) use {computed, field};

impl Row {
    pub const fn new(get: fn(&NodeInfo) -> Box<dyn Figure>, set: fn(&mut NodeInfo, &str)) -> Row {
        Row {
            get,
            set,
            info: None,
            empty: None,
            page: None,
            metric: None,
            label: None,
            divisor: 1.0,
        }
    }

    /// Names the field in INFO and in `status --json`.
    pub const fn info(self, name: &'static str) -> Row {
        self.info_if_set(name).or("")
    }

    /// Like [`Row::info`], for a field that is absent while it is empty.
    pub const fn info_if_set(self, name: &'static str) -> Row {
        Row { info: Some(name), ..self }
    }

    /// Gives the word that INFO shows for an empty value.
    pub const fn or(self, word: &'static str) -> Row {
        Row { empty: Some(word), ..self }
    }

    /// Names the field in [`Part::Immediate`].
    pub const fn page(self, name: &'static str) -> Row {
        Row { page: Some((Part::Immediate, name)), ..self }
    }

    /// Names the field in [`Part::Usage`].
    pub const fn usage(self, name: &'static str) -> Row {
        Row { page: Some((Part::Usage, name)), ..self }
    }

    pub const fn gauge(self, name: &'static str, help: &'static str) -> Row {
        Row { metric: Some((Kind::Gauge, name, help)), ..self }
    }

    pub const fn counter(self, name: &'static str, help: &'static str) -> Row {
        Row { metric: Some((Kind::Counter, name, help)), ..self }
    }

    /// Adds a gauge that is 1 while the figure has a value.
    pub const fn presence(self, name: &'static str, help: &'static str) -> Row {
        Row { metric: Some((Kind::Presence, name, help)), ..self }
    }

    /// Gives the metric one series for each name in a list of named numbers.
    pub const fn by(self, label: &'static str) -> Row {
        Row { label: Some(label), ..self }
    }

    /// Divides the metric, which converts its unit to seconds.
    pub const fn per(self, divisor: f64) -> Row {
        Row { divisor, ..self }
    }
}

/// A gauge or counter of `/metrics`.
pub struct Metric {
    /// Its name, without the prefix.
    pub name: &'static str,
    /// Its description.
    pub help: &'static str,
    /// Whether it is a counter.
    pub is_counter: bool,
    /// The name of its label, if it has one.
    pub label: Option<&'static str>,
    /// The label's value and the number of each series.
    pub series: Vec<(String, f64)>,
}

/// Returns the metrics of a node.
pub fn metrics(node: &NodeInfo) -> impl Iterator<Item = Metric> {
    super::rows().filter_map(move |row| {
        let ((kind, name, help), figure) = (row.metric?, (row.get)(node));
        let mut series = match kind {
            Kind::Presence => (!figure.to_text().is_empty()).to_series(),
            Kind::Gauge | Kind::Counter => figure.to_series(),
        };
        series.iter_mut().for_each(|(_, number)| *number /= row.divisor);
        Some(Metric { name, help, is_counter: kind == Kind::Counter, label: row.label, series })
    })
}

/// Returns the fields of one part of a node's report.
pub fn page(node: &NodeInfo, part: Part) -> Map<String, Value> {
    let fields = super::rows().filter_map(|row| {
        let (_, name) = row.page.filter(|it| it.0 == part)?;
        Some((name.to_owned(), (row.get)(node).to_json()))
    });
    fields.collect()
}
