//! The temporary directory of a run, and the files that are saved after a failure or with `--keep`.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use anyhow::Context;

use crate::load::Record;
use crate::namespaces::run;
use crate::timeline::Timeline;

/// The prefix of a run directory's name. The runner's process id follows it.
const PREFIX: &str = "arakoon-chaos-";

/// The directory for logs, clock files and mount points. It is removed on drop.
pub struct RunDirectory(PathBuf);

impl RunDirectory {
    /// Creates the directory, and removes any that killed runs have left behind.
    pub fn create() -> anyhow::Result<RunDirectory> {
        let parent = std::env::temp_dir();
        for entry in
            std::fs::read_dir(&parent).context("cannot list the temporary directory")?.flatten()
        {
            let name = entry.file_name();
            let pid = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.parse::<u32>().ok());
            if pid.is_some_and(|pid| !Path::new(&format!("/proc/{pid}")).exists()) {
                // This directory was left by a killed run. That run's disks disappeared with its
                // namespaces, so its mount points are empty.
                let _ = std::fs::remove_dir_all(entry.path());
            }
        }
        let path = parent.join(format!("{PREFIX}{}", std::process::id()));
        std::fs::create_dir(&path).with_context(|| format!("cannot create {}", path.display()))?;
        Ok(RunDirectory(path))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Copies the directory to a new one under `target`, adds the history, timeline and HTML page,
    /// and returns its path.
    pub fn save(
        &self,
        seed: u64,
        timeline: &Timeline,
        record: &Record,
        page: &str,
    ) -> anyhow::Result<PathBuf> {
        let parent = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos");
        std::fs::create_dir_all(&parent)?;
        let kept = parent.join(format!("seed-{seed}-{}", std::process::id()));
        let (from, to) = (self.0.to_str(), kept.to_str());
        let (from, to) = from.zip(to).context("a path is not valid UTF-8")?;
        run(&["cp", "-a", from, to])?;
        let mut lines = String::new();
        for (us, text) in &timeline.lines {
            writeln!(lines, "{:>8.2} s  {text}", *us as f64 / 1e6)?;
        }
        std::fs::write(kept.join("timeline.txt"), lines)?;
        let mut history = String::new();
        for (number, op) in record.history.ops.iter().enumerate() {
            writeln!(history, "{number}: {op:?}")?;
        }
        std::fs::write(kept.join("history.txt"), history)?;
        std::fs::write(kept.join("page.html"), page)?;
        Ok(kept)
    }
}

impl Drop for RunDirectory {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            eprintln!("cannot remove {}: {error}", self.0.display());
        }
    }
}
