//! Replaces `${NAME}` in the config's names and addresses by the value of an environment variable.
//!
//! No valid name or address contains `$`, so there is no escape for it.

use std::borrow::Cow;

/// Returns `text` with each variable replaced by what `value_of` returns for it. Values are not
/// expanded again. The error continues a sentence whose subject is `text`.
pub(super) fn expand(
    text: &str,
    value_of: impl Fn(&str) -> Option<String>,
) -> Result<Cow<'_, str>, String> {
    if !text.contains('$') {
        return Ok(Cow::Borrowed(text));
    }
    let is_name = |name: &str| {
        !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_')
    };
    let (mut expanded, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('$') {
        let reference = after.strip_prefix('{').and_then(|after| after.split_once('}'));
        let Some((name, after)) = reference.filter(|(name, _)| is_name(name)) else {
            return Err("has a stray $; write an environment variable as ${NAME}".to_owned());
        };
        let Some(value) = value_of(name).filter(|value| !value.is_empty()) else {
            return Err(format!(
                "needs the environment variable {name}, which is empty or not set; set it"
            ));
        };
        expanded.extend([before, &value]);
        rest = after;
    }
    Ok(Cow::Owned(expanded + rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expanded(text: &str) -> Result<String, String> {
        let known = [("HOST", "db1"), ("PORT_1", "4000"), ("EMPTY", ""), ("LOOP", "${LOOP}")];
        let value_of = |name: &str| Some(known.iter().find(|it| it.0 == name)?.1.to_owned());
        expand(text, value_of).map(Cow::into_owned)
    }

    #[test]
    fn each_variable_is_replaced_once() {
        assert_eq!(expanded("a:1").as_deref(), Ok("a:1"));
        assert_eq!(expanded("${HOST}.net:${PORT_1}").as_deref(), Ok("db1.net:4000"));
        assert_eq!(expanded("é${LOOP}é").as_deref(), Ok("é${LOOP}é"));
    }

    #[test]
    fn missing_variables_and_other_notations_are_refused() {
        for text in ["${EMPTY}", "${HOST}${OTHER}"] {
            assert!(expanded(text).is_err_and(|why| why.contains("empty or not set")), "{text}");
        }
        for text in ["$", "$HOST", "$(HOST)", "${HOST", "${}", "${HOST:-a}", "${A=B}"] {
            assert!(expanded(text).is_err_and(|why| why.contains("as ${NAME}")), "{text}");
        }
    }
}
