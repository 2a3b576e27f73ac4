//! Lua scripts, their limits and their form in the log.

mod large;
mod lua;
mod scans;
mod slots;
