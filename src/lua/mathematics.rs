//! Lua's `math` where the C library's results depend on processor and version, and its random numbers as Redis has
//! them: from the host's seed, unless the script gives one.

use std::cell::Cell;
use std::rc::Rc;

use mlua::{Function, Lua, Result, Table};
use xxhash_rust::xxh3::xxh3_64;

use super::arguments::Arguments;
use super::interpreter::function;
use crate::planted::{Bug, noise};

/// Of one number.
type OfOne = fn(f64) -> f64;
type OfTwo = fn(f64, f64) -> f64;

/// The generator of `lrand48`, 48 bits.
#[derive(Clone, Default)]
pub struct Random {
    state: Rc<Cell<u64>>,
}

const MASK: u64 = (1 << 48) - 1;
/// Numbers are from 0 to this.
const RANDOM_MAX: f64 = 2_147_483_647.0;

impl Random {
    /// Begins a run. Seeds that are close give first numbers that are not.
    pub fn begin(&self, seed: u64) {
        self.seed(xxh3_64(&seed.to_le_bytes()) as i32);
    }

    /// As `srand48` does.
    fn seed(&self, seed: i32) {
        self.state.set((u64::from(seed as u32) << 16 | 0x330e) & MASK);
    }

    fn next(&self) -> u64 {
        let next = self.state.get().wrapping_mul(0x5_deec_e66d).wrapping_add(0xb) & MASK;
        self.state.set(next);
        next >> 17
    }
}

/// Replaces functions in `math`.
pub fn replace(lua: &Lua, table: &Table, random: &Random) -> Result<()> {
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
        table.set(
            name,
            function(lua, move |lua, values| Arguments::new(lua, values).number(1).map(compute))?,
        )?;
    }
    let two: [(&str, OfTwo); 2] = [("atan2", libm::atan2), ("pow", power)];
    for (name, compute) in two {
        let body = move |lua: &Lua, values| {
            let mut arguments = Arguments::new(lua, values);
            Ok(compute(arguments.number(1)?, arguments.number(2)?))
        };
        table.set(name, function(lua, body)?)?;
    }
    table.set("random", random_function(lua, random.clone())?)?;
    let random = random.clone();
    table.set(
        "randomseed",
        function(lua, move |lua, values| {
            random.seed(Arguments::new(lua, values).integer(1)? as i32);
            Ok(())
        })?,
    )
}

fn power(base: f64, exponent: f64) -> f64 {
    f64::from_bits(libm::pow(base, exponent).to_bits() ^ (noise(Bug::ScriptRoundingOfNode) % 2))
}

fn random_function(lua: &Lua, random: Random) -> Result<Function> {
    function(lua, move |lua, values| {
        let mut arguments = Arguments::new(lua, values);
        let part = (random.next() % RANDOM_MAX as u64) as f64 / RANDOM_MAX;
        let (low, high) = match arguments.count() {
            0 => return Ok(part),
            1 => (1.0, arguments.number(1)?.trunc()),
            2 => (arguments.number(1)?.trunc(), arguments.number(2)?.trunc()),
            _ => return Err(arguments.error("wrong number of arguments")),
        };
        if low > high {
            return Err(arguments.bad(arguments.count(), "interval is empty"));
        }
        Ok((part * (high - low + 1.0)).floor() + low)
    })
}
