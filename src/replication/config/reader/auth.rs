//! Reads the `[auth]` table. No error quotes a value of the table, because any of them may be a
//! password under the wrong key.

use std::path::{Path, PathBuf};

use super::{Checked, Reader, Table};
use crate::config::auth::{AuthConfig, PasswordSource, Secret};
use crate::config::text::refuse_shell_expansion;

const PASSWORD_KEYS: [&str; 3] = ["password", "password_file", "password_env"];
const KEYS: &[&str] = &["password", "password_file", "password_env", "users_file"];

impl<'a> Reader<'a> {
    pub(super) fn auth(&self, top: &Table<'a>) -> Checked<AuthConfig> {
        let Some(value) = top.get("auth") else { return Ok(AuthConfig::default()) };
        let table = &self.table("[auth]", value)?;
        self.refuse_unknown_in_auth(table)?;
        if let Some(second) = PASSWORD_KEYS.iter().filter_map(|key| table.get(key)).nth(1) {
            let message = "[auth] has more than one of password, password_file and password_env; \
                           keep one";
            return Err(self.error(second.span(), message.to_owned()));
        }
        let password = if let Some(value) = table.get("password") {
            let text = value.get_ref().as_str().ok_or("must be a string in quotes".to_owned());
            let secret = text.and_then(Secret::new);
            let wrong = |why| self.error(value.span(), format!("password {why}"));
            Some(PasswordSource::Inline(secret.map_err(wrong)?))
        } else if table.get("password_env").is_some() {
            Some(PasswordSource::Environment(self.variable_name(table)?))
        } else {
            self.auth_path(table, "password_file", "password.txt")?.map(PasswordSource::File)
        };
        let users_file = self.auth_path(table, "users_file", "users.acl")?;
        let auth = AuthConfig { password, users_file };
        if !auth.is_set() {
            let message =
                format!("[auth] is empty; write one of {}, or remove it", KEYS.join(", "));
            return Err(self.error(table.span.clone(), message));
        }
        Ok(auth)
    }

    /// Names an unknown key only if it resembles a known one, because a pasted password that
    /// contains `=` is read as a key.
    fn refuse_unknown_in_auth(&self, table: &Table<'a>) -> Checked<()> {
        let resembles = |name: &str| KEYS.iter().any(|key| strsim::levenshtein(name, key) <= 2);
        let mut names = table.entries.iter().map(|(name, _)| name);
        match names.find(|name| !resembles(name.get_ref())) {
            Some(name) => Err(self.error(
                name.span(),
                format!("unknown key in [auth]; valid keys are {}", KEYS.join(", ")),
            )),
            None => self.refuse_unknown(table, KEYS),
        }
    }

    fn variable_name(&self, table: &Table<'a>) -> Checked<String> {
        let (name, span) = self.required(table, "password_env", "ARAKOON_PASSWORD")?;
        if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
            let message = "password_env must be the name of an environment variable, without $; \
                           write for example \"ARAKOON_PASSWORD\"";
            return Err(self.error(span, message.to_owned()));
        }
        Ok(name.to_owned())
    }

    fn auth_path(&self, table: &Table<'a>, key: &str, example: &str) -> Checked<Option<PathBuf>> {
        if table.get(key).is_none() {
            return Ok(None);
        }
        let (path, span) = self.required(table, key, example)?;
        if path.is_empty() || refuse_shell_expansion(path).is_err() {
            let message = format!(
                "{key} is empty or begins with ~ or $, which only a shell expands; write the full \
                 path, or one relative to this file such as \"{example}\""
            );
            return Err(self.error(span, message));
        }
        Ok(Some(self.file.parent().unwrap_or(Path::new("")).join(path)))
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    const NODES: &str = "[cluster]\nid = \"c\"\n[[node]]\nname = \"n\"\nclient = \"h:1\"\n\
                         peer = \"h:2\"\ndir = \"d\"\n[auth]\n";

    #[test]
    fn no_error_and_no_debug_output_shows_the_password() {
        let parse = |auth| Config::parse("c.toml".as_ref(), &format!("{NODES}{auth}\n"));
        for wrong in [
            "password = hunter2",
            "password = \"hunter2",
            "password = \"hunter2`",
            "password = \"hunter2\\q\"",
            "password = \"hunter2\u{200b}\"",
            "password = [\"hunter2\"]",
            "password \"hunter2\"",
            "password = \"hunter2\"\npassword = \"hunter2\"",
            "password = \"hunter2\"\npassword_env = \"hunter2\"",
            "password_env = \"$hunter2\"",
            "password_file = \"$hunter2\"",
            "pasword = \"hunter2\"",
            "hunter2=1",
            "password = \"\"",
            "",
        ] {
            let error = parse(wrong).expect_err(wrong).to_string();
            assert!(!error.contains("hunter2") && !error.contains("U+"), "{wrong}: {error}");
        }
        let config = parse("password = \"hunter2\"").expect("a valid config");
        assert!(!format!("{config:?}").contains("hunter2"));
        let password = config.auth.read_password().expect("it is inline").expect("it is set");
        assert_eq!(password.expose(), "hunter2");
    }
}
