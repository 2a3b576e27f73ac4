//! Lua's `math` where the C library's results depend on processor and version, and its random numbers as Redis has
//! them: from the host's seed, unless the script gives one.

use std::cell::Cell;
use std::rc::Rc;

use mlua::{Function, Lua, Result, Table};

use crate::planted::{Bug, noise};

/// Of one number.
type OfOne = fn(f64) -> f64;

/// The generator of `lrand48`, 48 bits.
#[derive(Clone, Default)]
pub struct Random {
    state: Rc<Cell<u64>>,
    is_drawn: Rc<Cell<bool>>,
}

const MASK: u64 = (1 << 48) - 1;
/// Numbers are from 0 to this.
const RANDOM_MAX: f64 = 2_147_483_647.0;

impl Random {
    /// Begins a run. Seeds that are close give first numbers that are not.
    pub fn begin(&self, seed: u64) {
        self.seed((seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as i32);
        self.is_drawn.set(false);
    }

    /// Whether this run has taken a number.
    pub fn is_drawn(&self) -> bool {
        self.is_drawn.get()
    }

    /// As `srand48` does.
    fn seed(&self, seed: i32) {
        self.state.set((u64::from(seed as u32) << 16 | 0x330e) & MASK);
    }

    fn next(&self) -> u64 {
        let next = self.state.get().wrapping_mul(0x5_deec_e66d).wrapping_add(0xb) & MASK;
        self.state.set(next);
        self.is_drawn.set(true);
        next >> 17
    }
}

/// What takes the place of functions in `math`.
pub fn table(lua: &Lua, random: &Random) -> Result<Table> {
    let table = lua.create_table()?;
    let one: [(&str, OfOne); 13] = [
        ("acos", libm::acos),
        ("asin", libm::asin),
        ("atan", libm::atan),
        ("cos", libm::cos),
        ("cosh", libm::cosh),
        ("exp", libm::exp),
        ("log", libm::log),
        ("log10", libm::log10),
        ("sin", libm::sin),
        ("sinh", libm::sinh),
        ("sqrt", libm::sqrt),
        ("tan", libm::tan),
        ("tanh", libm::tanh),
    ];
    for (name, compute) in one {
        table.set(name, lua.create_function(move |_, x: f64| Ok(compute(x)))?)?;
    }
    table.set("atan2", lua.create_function(|_, (y, x): (f64, f64)| Ok(libm::atan2(y, x)))?)?;
    table.set("pow", lua.create_function(|_, (x, y): (f64, f64)| Ok(power(x, y)))?)?;
    table.set("random", random_function(lua, random.clone())?)?;
    let random = random.clone();
    table.set(
        "randomseed",
        lua.create_function(move |_, seed: f64| {
            random.seed(seed as i64 as i32);
            Ok(())
        })?,
    )?;
    Ok(table)
}

fn power(base: f64, exponent: f64) -> f64 {
    f64::from_bits(libm::pow(base, exponent).to_bits() ^ (noise(Bug::ScriptRoundingOfNode) % 2))
}

fn random_function(lua: &Lua, random: Random) -> Result<Function> {
    lua.create_function(move |_, (low, high): (Option<f64>, Option<f64>)| {
        let part = (random.next() % RANDOM_MAX as u64) as f64 / RANDOM_MAX;
        let (low, high) = match (low, high) {
            (None, _) => return Ok(part),
            (Some(high), None) => (1.0, high.trunc()),
            (Some(low), Some(high)) => (low.trunc(), high.trunc()),
        };
        if low > high {
            return Err(mlua::Error::runtime("bad argument to 'random' (interval is empty)"));
        }
        Ok((part * (high - low + 1.0)).floor() + low)
    })
}
