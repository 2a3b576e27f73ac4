//! Edits the `[[node]]` tables in the text of a config, and keeps the operator's other lines and comments.

use std::fmt;

use anyhow::ensure;

use crate::config::Config;

/// The text of a config, cut at its tables.
#[derive(Clone)]
pub struct ConfigText {
    before: String,
    /// The name and the text of each node's table, in the order of the file.
    pub nodes: Vec<(String, String)>,
    after: String,
}

impl ConfigText {
    /// Cuts `text`, from which `config` was parsed.
    pub fn new(text: &str, config: &Config) -> anyhow::Result<ConfigText> {
        let (mut before, mut tables, mut after) = (String::new(), Vec::new(), String::new());
        for section in sections(text) {
            match section.lines().any(is_node_header) {
                true => tables.push(section),
                false if tables.is_empty() => before += &section,
                false => after += &section,
            }
        }
        ensure!(
            tables.len() == config.nodes.len(),
            "write each node of the config as a table [[node]]"
        );
        let nodes = config.nodes.iter().map(|node| node.name.clone()).zip(tables).collect();
        Ok(ConfigText { before, nodes, after })
    }

    /// Returns the table of the node `name`.
    pub fn node(&self, name: &str) -> Option<&String> {
        self.nodes.iter().find(|(it, _)| it == name).map(|(_, table)| table)
    }

    /// Replaces the value of `key` in the tables of no node, if they have that key.
    pub(super) fn replace(&mut self, key: &str, value: &str) {
        for text in [&mut self.before, &mut self.after] {
            if text.lines().any(|line| assigns(line, key)) {
                *text = with_key(text, key, Some(toml::Value::from(value).to_string()));
            }
        }
    }
}

impl fmt::Display for ConfigText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.before)?;
        self.nodes.iter().try_for_each(|(_, table)| f.write_str(table))?;
        f.write_str(&self.after)
    }
}

/// Cuts `text` before each header. The blank line above a header, and the comments between both, go with it.
fn sections(text: &str) -> Vec<String> {
    let lines: Vec<&str> = text.lines().collect();
    let start = |header: usize| {
        let above = lines[..header].iter().rposition(|line| !line.trim_start().starts_with('#'));
        above.filter(|at| lines[*at].trim().is_empty()).unwrap_or(header)
    };
    let headers = (0..lines.len()).filter(|at| lines[*at].trim_start().starts_with('['));
    let cuts: Vec<usize> = [0].into_iter().chain(headers.map(start)).chain([lines.len()]).collect();
    let join =
        |cut: &[usize]| lines[cut[0]..cut[1]].iter().flat_map(|line| [*line, "\n"]).collect();
    cuts.windows(2).map(join).collect()
}

fn is_node_header(line: &str) -> bool {
    line.replace([' ', '\t'], "").starts_with("[[node]]")
}

fn assigns(line: &str, key: &str) -> bool {
    line.split_once('=').is_some_and(|(left, _)| left.trim().trim_matches(['"', '\'']) == key)
}

/// Returns `table` with `value`, which is TOML, for `key`. `None` removes the key.
pub(super) fn with_key(table: &str, key: &str, value: Option<String>) -> String {
    let mut lines: Vec<String> = table.lines().map(str::to_owned).collect();
    let at = lines.iter().position(|line| assigns(line, key));
    let (start, end) = at.map_or((lines.len(), lines.len()), |at| (at, at + 1));
    lines.splice(start..end, value.map(|value| format!("{key} = {value}")));
    lines.join("\n") + "\n"
}

#[test]
fn a_table_is_edited_or_dropped_with_its_own_comments_only() {
    let first = "\n# The old one.\n[[node]]\nname = 'a'\nclient = 'a:1'\npeer = 'a:2'\ndir = 'a'\n#memory = '1GiB'\n";
    let second = "[[ node ]] # new\nname = 'b'\n client='b:1'\npeer = 'b:2'\ndir = 'b'\n";
    let (head, tail) = ("[cluster]\nid = 'c'\n", "\n# Mine.\n[auth]\npassword_file = '/x'\n");
    let text = format!("{head}{first}{second}{tail}");
    let config = Config::parse("c.toml".as_ref(), &text).expect("a config");
    let mut cut = ConfigText::new(&text, &config).expect("two tables");
    assert_eq!((cut.to_string(), cut.node("a").map(String::as_str)), (text, Some(first)));
    cut.nodes.remove(0);
    cut.nodes[0].1 = with_key(&with_key(second, "client", None), "zone", Some("'z'".into()));
    cut.replace("password_file", "y");
    let edited = "[[ node ]] # new\nname = 'b'\npeer = 'b:2'\ndir = 'b'\nzone = 'z'\n";
    assert_eq!(cut.to_string(), format!("{head}{edited}{}", tail.replace("'/x'", "\"y\"")));
}
