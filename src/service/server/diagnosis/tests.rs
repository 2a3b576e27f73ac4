//! Staged figures.
