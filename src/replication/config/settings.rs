//! The part of the config that can grow.
//!
//! Programs build [`Config`] and its tables field by field, so those types gain no field. The value of a new
//! key belongs in [`Settings`], and `reader/cluster.rs` reads it.

use std::collections::BTreeMap;
use std::path::Path;

use super::{Config, ConfigError, reader, text};

/// The values of the keys of `[cluster]` that [`Config`] has no field for. The default stands for a
/// file without these keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The table `[cluster.settings]`, with names and values as CONFIG SET takes them. The server
    /// validates them.
    #[doc(hidden)]
    pub parameters: BTreeMap<String, String>,
}

/// Everything that a config file says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigFile {
    /// The cluster, its nodes, its users and its use of TLS.
    pub config: Config,
    pub(super) settings: Settings,
}

impl ConfigFile {
    /// Reads and validates a config file. Relative directories are resolved against the file's
    /// directory.
    pub fn load(file: &Path) -> Result<ConfigFile, ConfigError> {
        let wrong = |line, message| ConfigError { file: file.to_path_buf(), line, message };
        let bytes =
            std::fs::read(file).map_err(|error| wrong(None, format!("cannot be read: {error}")))?;
        let text = text::decode(&bytes).map_err(|(line, message)| wrong(line, message))?;
        ConfigFile::parse(file, &text)
    }

    /// Parses and validates the text of a config file. `file` appears in errors and is the base for
    /// relative directories.
    pub fn parse(file: &Path, text: &str) -> Result<ConfigFile, ConfigError> {
        reader::read(file, text)
    }

    /// Returns the settings of the node `name`, or the defaults if the file has no such node.
    pub fn settings(&self, name: &str) -> Settings {
        self.config.node(name).map(|_| self.settings.clone()).unwrap_or_default()
    }

    /// Drops the settings, with a warning if the file has any.
    pub(super) fn into_config(self, file: &Path) -> Config {
        if self.settings != Settings::default() {
            tracing::warn!(
                file = %file.display(),
                "this program ignores some keys of the config file; to apply them, it must call ConfigFile::load and \
                 Server::load_with_settings"
            );
        }
        self.config
    }
}
