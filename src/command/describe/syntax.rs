//! Parses the syntax strings of command specs, for COMMAND DOCS.
//!
//! Lower-case words are values. Upper-case words are tokens, and a token precedes its values. `[ ]`
//! marks an optional part, `|` separates alternatives, `( )` groups, and `...` repeats the
//! preceding part. A value's type follows from its name, or is given after a colon, as in
//! `timeout:double`.

/// The argument names whose type is integer unless the syntax string gives another type.
const INTEGERS: &[&str] = &[
    "arity",
    "bit",
    "bits",
    "clientid",
    "count",
    "db",
    "decrement",
    "end",
    "increment",
    "index",
    "index1",
    "index2",
    "len",
    "local",
    "maxage",
    "maxlen",
    "milliseconds",
    "numkeys",
    "numreplicas",
    "offset",
    "port",
    "protover",
    "samples",
    "seconds",
    "start",
    "timeout",
    "ttl",
    "value-offset",
    "version",
];

/// The form of an argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Form {
    /// A value that the client supplies. The string is the name of its type.
    Value(String),
    /// A token without a value.
    Token,
    /// A choice between alternatives.
    OneOf(Vec<Argument>),
    /// A sequence of arguments.
    Block(Vec<Argument>),
}

/// One argument, as COMMAND DOCS describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Argument {
    /// The argument's name, as written in the command's syntax string.
    pub name: String,
    /// A value, a token or a group of arguments.
    pub form: Form,
    /// The token that precedes the value.
    pub token: Option<String>,
    /// Whether the argument may be omitted.
    pub optional: bool,
    /// Whether the argument may be repeated.
    pub multiple: bool,
}

/// Parses a [`super::super::spec::Spec::syntax`] string into its arguments.
pub fn parse(text: &str) -> Vec<Argument> {
    let text = text.replace('[', " [ ").replace(']', " ] ").replace('(', " ( ").replace(')', " ) ");
    let words: Vec<&str> = text.split_whitespace().collect();
    let mut at = 0;
    let mut alternatives = alternatives(&words, &mut at);
    assert!(at == words.len() && alternatives.len() == 1, "{text}");
    alternatives.remove(0)
}

/// Parses the alternatives between `|` signs, up to the closing bracket.
fn alternatives(words: &[&str], at: &mut usize) -> Vec<Vec<Argument>> {
    let mut all = vec![Vec::new()];
    // The most recent token, and the values that were collected for it.
    let mut token: Option<(String, Vec<Argument>)> = None;
    loop {
        let word = words.get(*at).copied().unwrap_or("]");
        let ends = matches!(word, "]" | ")" | "|");
        let is_token = word.bytes().any(|byte| byte.is_ascii_uppercase());
        if (ends || is_token || word == "[")
            && let Some((token, values)) = token.take()
        {
            last_of(&mut all).push(with_token(token, values));
        }
        *at += 1;
        match word {
            "]" | ")" => {
                *at = (*at).min(words.len() + 1) - 1;
                return all;
            }
            "|" => all.push(Vec::new()),
            "[" | "(" => {
                let inner = alternatives(words, at);
                *at += 1;
                let mut argument = grouped(inner);
                argument.optional |= word == "[";
                match &mut token {
                    Some((_, values)) => values.push(argument),
                    None => last_of(&mut all).push(argument),
                }
            }
            "..." => {
                let values = token.as_mut().map(|(_, values)| values);
                let of = values.filter(|values| !values.is_empty());
                let of = of.unwrap_or_else(|| last_of(&mut all));
                if let Some(argument) = of.last_mut() {
                    argument.multiple = true;
                }
            }
            word if is_token => token = Some((word.to_owned(), Vec::new())),
            word => match &mut token {
                Some((_, values)) => values.push(value(word)),
                None => last_of(&mut all).push(value(word)),
            },
        }
    }
}

fn last_of(all: &mut [Vec<Argument>]) -> &mut Vec<Argument> {
    all.last_mut().expect("the list starts with one alternative")
}

fn argument(name: String, form: Form) -> Argument {
    Argument { name, form, token: None, optional: false, multiple: false }
}

fn value(word: &str) -> Argument {
    let (name, kind) = match word {
        "ip:port" => (word, "string"),
        _ => word.split_once(':').unwrap_or((word, "")),
    };
    let kind = match kind {
        "" if name == "key" || name == "pattern" => name,
        "" if name.starts_with("unix-time") => "unix-time",
        "" if INTEGERS.contains(&name) => "integer",
        "" => "string",
        kind => kind,
    };
    argument(name.to_owned(), Form::Value(kind.to_owned()))
}

fn with_token(token: String, mut values: Vec<Argument>) -> Argument {
    let name = token.to_ascii_lowercase();
    let mut whole = match values.len() {
        0 => argument(name, Form::Token),
        1 => values.remove(0),
        _ => argument(name, Form::Block(values)),
    };
    whole.token = Some(token);
    whole
}

fn grouped(mut alternatives: Vec<Vec<Argument>>) -> Argument {
    const NAMES_MAX: usize = 3;
    let named = |arguments: &[Argument]| {
        if arguments.len() > NAMES_MAX {
            return "options".to_owned();
        }
        arguments.iter().map(|argument| argument.name.as_str()).collect::<Vec<_>>().join("-")
    };
    if alternatives.len() == 1 {
        let mut only = alternatives.remove(0);
        return match only.len() {
            1 => only.remove(0),
            _ => argument(named(&only), Form::Block(only)),
        };
    }
    let one_of: Vec<Argument> =
        alternatives.into_iter().map(|alternative| grouped(vec![alternative])).collect();
    argument(named(&one_of), Form::OneOf(one_of))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::table;

    #[test]
    fn a_syntax_becomes_arguments() {
        let parsed = parse("key [NX | XX] [LIMIT offset count] (a b) ... [EX seconds]");
        let names: Vec<&str> = parsed.iter().map(|it| it.name.as_str()).collect();
        assert_eq!(names, ["key", "nx-xx", "limit", "a-b", "seconds"]);
        assert!(matches!(&parsed[1].form, Form::OneOf(tokens) if tokens.len() == 2));
        assert!(matches!(&parsed[2].form, Form::Block(values) if values.len() == 2));
        assert_eq!(parsed[2].token.as_deref(), Some("LIMIT"));
        assert!(parsed[3].multiple && !parsed[3].optional);
        assert_eq!(parsed[4].form, Form::Value("integer".to_owned()));
        assert!(parsed[4].optional && parsed[4].token.as_deref() == Some("EX"));
    }

    #[test]
    fn a_command_that_takes_arguments_says_which() {
        for spec in table::all_with_subcommands() {
            let own = spec.name.split('|').count() as i32;
            let takes = spec.arity > own || spec.arity < -own;
            let is_described = !parse(spec.syntax).is_empty() || !spec.more.subcommands.is_empty();
            assert!(is_described || !takes, "{} takes arguments", spec.name);
        }
    }
}
