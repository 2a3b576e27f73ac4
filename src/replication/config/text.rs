//! Handles what editors and copy-paste do to a config file: text encodings, line endings and
//! lookalike characters.

use std::borrow::Cow;

/// An encoding error: the line number, if known, and the message.
pub(super) type EncodingError = (Option<usize>, String);

/// Decodes UTF-8, or UTF-16 with a byte-order mark, and converts line endings to `\n`.
pub(super) fn decode(bytes: &[u8]) -> Result<String, EncodingError> {
    let text = match bytes {
        [0xef, 0xbb, 0xbf, rest @ ..] => utf8(rest)?,
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes)?.into(),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes)?.into(),
        _ => utf8(bytes)?,
    };
    if text.contains('\0') {
        return Err((
            None,
            "contains zero bytes, so it is UTF-16 or not a text file; save it as UTF-8".into(),
        ));
    }
    Ok(match text.contains('\n') {
        true => text.replace("\r\n", "\n"),
        false => text.replace('\r', "\n"),
    })
}

fn utf8(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|error| {
        let (before, after) = bytes.split_at(error.valid_up_to());
        let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
        (Some(line), format!("byte 0x{:02X} is not UTF-8; save the file as UTF-8", after[0]))
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, EncodingError> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let text: Result<String, _> =
        char::decode_utf16(pairs.iter().map(|pair| unit(*pair))).collect();
    match text {
        Ok(text) if rest.is_empty() => Ok(text),
        _ => Err((None, "is not valid UTF-16; save it as UTF-8".to_owned())),
    }
}

/// A character that is invisible or easily mistaken for another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lookalike {
    character: char,
    what: &'static str,
    /// The character that was probably intended, or `None` if this one is invisible.
    intended: Option<char>,
}

impl Lookalike {
    pub(super) fn of(character: char) -> Option<Lookalike> {
        let (what, intended) = match character {
            '\u{201c}'..='\u{201f}' | '«' | '»' | '″' => ("a curly quote", Some('"')),
            '\u{2018}'..='\u{201b}' | '´' | '′' => ("a curly quote", Some('\'')),
            '`' => ("a backquote", Some('"')),
            '\u{a0}' | '\u{2007}' | '\u{202f}' => ("a no-break space", Some(' ')),
            '\u{2000}'..='\u{200a}' | '\u{205f}' | '\u{3000}' => ("an unusual space", Some(' ')),
            '\u{2010}'..='\u{2015}' | '\u{2212}' => ("a typographic dash", Some('-')),
            '\u{ff01}'..='\u{ff5e}' => {
                ("a full-width character", char::from_u32(u32::from(character) - 0xfee0))
            }
            '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' => {
                ("an invisible character", None)
            }
            '\u{ad}' | '\u{feff}' | '\u{2028}' | '\u{2029}' => ("an invisible character", None),
            '\t' | '\n' => return None,
            _ if character.is_control() => ("a control character", None),
            _ => return None,
        };
        Some(Lookalike { character, what, intended })
    }

    /// Returns the first character in `text` that is invisible or looks like an ordinary space.
    pub(super) fn first_invisible(text: &str) -> Option<Lookalike> {
        let is_invisible = |it: &Lookalike| matches!(it.intended, None | Some(' '));
        text.chars().filter_map(Lookalike::of).find(is_invisible)
    }

    /// Returns the lookalike character, such as a curly quote, that probably made `line` invalid
    /// TOML. Only characters outside quotes or inside an unterminated string are considered.
    pub(super) fn causing_syntax_error(line: &str) -> Option<Lookalike> {
        let mut quote = None;
        let mut quoted = None;
        for character in line.chars() {
            let found = Lookalike::of(character);
            match quote {
                None if found.is_some() => return found,
                None if character == '#' => return None,
                None if matches!(character, '"' | '\'') => {
                    (quote, quoted) = (Some(character), None)
                }
                Some(opened) if character == opened => quote = None,
                _ => quoted = quoted.or(found),
            }
        }
        quote.and(quoted)
    }
}

impl std::fmt::Display for Lookalike {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Lookalike { character, what, intended } = self;
        let code = u32::from(*character);
        match intended {
            None => write!(f, "{what} (U+{code:04X}); remove it"),
            Some(' ') => write!(f, "{what} (U+{code:04X}); write an ordinary one"),
            Some(intended) => write!(f, "{what}, {character} (U+{code:04X}); write {intended}"),
        }
    }
}

/// Refuses a path that starts with `~` or `$`. Only a shell expands these, so the directory would
/// get that literal name.
pub fn refuse_shell_expansion(path: &str) -> Result<(), String> {
    let Some(first) = path.chars().next().filter(|first| matches!(first, '~' | '$')) else {
        return Ok(());
    };
    Err(format!(
        "begins with {first}, which only a shell expands; write the full path, for example \
         \"/var/lib/arakoon\", or \"./{path}\" if the name is meant literally"
    ))
}

/// Fails if `path` holds a URL such as `s3://bucket/path`, which would name the local directory `s3:`.
/// The URL may have been joined to a directory already.
pub fn refuse_url(path: &str) -> Result<(), String> {
    let Some((before, _)) = path.split_once("://") else { return Ok(()) };
    let scheme = before.rsplit('/').next().unwrap_or(before);
    let is_scheme = scheme.starts_with(|it: char| it.is_ascii_alphabetic())
        && scheme.chars().all(|it| it.is_ascii_alphanumeric() || "+-.".contains(it));
    match is_scheme {
        true => Err(format!(
            "is a URL, but only local paths are supported; name a local or mounted path, and copy \
             the files with another tool. If a directory \"{scheme}:\" is meant, write one slash after it"
        )),
        false => Ok(()),
    }
}
