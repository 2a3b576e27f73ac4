//! The storage engine of a node.

/// A storage engine, as a config file or a flag names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engine {
    /// Tables of rows, with their index in sled.
    Tables,
    /// sled holds every row.
    SledRows,
}

impl Engine {
    /// The engine of a node whose config names none.
    pub const DEFAULT: Engine = Engine::Tables;

    /// Returns the engine's name in a config file.
    pub fn name(self) -> &'static str {
        match self {
            Engine::Tables => "sled",
            Engine::SledRows => "sled-rows",
        }
    }
}

impl std::str::FromStr for Engine {
    type Err = String;

    fn from_str(name: &str) -> Result<Engine, String> {
        match name {
            "sled" | "fjall" => Ok(Engine::Tables),
            "sled-rows" => Ok(Engine::SledRows),
            _ => Err(format!("unknown engine \"{name}\"; write \"sled\" or \"sled-rows\"")),
        }
    }
}
