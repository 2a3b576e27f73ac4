//! The storage engine of each node.

use super::{Config, NodeConfig};

/// The names of the default storage engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EngineKind {
    /// Tables of rows, with their index in sled.
    Sled,
    /// The same as [`EngineKind::Sled`].
    Fjall,
}

impl EngineKind {
    /// Returns the engine's name in a config file.
    pub fn name(self) -> &'static str {
        match self {
            EngineKind::Sled => "sled",
            EngineKind::Fjall => "fjall",
        }
    }

    /// Parses a name of the default engine.
    pub fn parse(name: &str) -> Result<EngineKind, String> {
        match name.parse()? {
            Engine::Tables(kind) => Ok(kind),
            Engine::SledRows => Err(format!("only a config file can choose the engine {name}")),
        }
    }
}

impl std::str::FromStr for EngineKind {
    type Err = String;

    fn from_str(name: &str) -> Result<EngineKind, String> {
        EngineKind::parse(name)
    }
}

/// A storage engine, as a config file or a flag names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engine {
    /// The default engine, by one of its names.
    Tables(EngineKind),
    /// sled holds every row.
    SledRows,
}

impl Engine {
    /// The engine of a node whose config names none.
    pub const DEFAULT: Engine = Engine::Tables(EngineKind::Sled);

    /// Returns the engine's name in a config file.
    pub fn name(self) -> &'static str {
        match self {
            Engine::Tables(kind) => kind.name(),
            Engine::SledRows => "sled-rows",
        }
    }
}

impl std::str::FromStr for Engine {
    type Err = String;

    fn from_str(name: &str) -> Result<Engine, String> {
        let all = [Engine::DEFAULT, Engine::Tables(EngineKind::Fjall), Engine::SledRows];
        let found = all.into_iter().find(|it| it.name() == name);
        found.ok_or_else(|| format!("unknown engine \"{name}\"; write \"sled\" or \"sled-rows\""))
    }
}

impl Config {
    /// Returns the engine of one of the nodes.
    pub fn engine_of(&self, node: &NodeConfig) -> Engine {
        match self.sled_rows_nodes.contains(&node.name) {
            true => Engine::SledRows,
            false => Engine::Tables(node.engine),
        }
    }

    /// Sets the engine of the node with this name.
    pub fn set_engine(&mut self, name: &str, engine: Engine) {
        self.sled_rows_nodes.remove(name);
        for node in self.nodes.iter_mut().filter(|node| node.name == name) {
            match engine {
                Engine::Tables(kind) => node.engine = kind,
                Engine::SledRows => drop(self.sled_rows_nodes.insert(name.to_owned())),
            }
        }
    }
}
