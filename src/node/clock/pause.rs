//! Notices that the machine stood still and its clocks with it, as a virtual machine does that is paused
//! or moved to another host.
//!
//! Such a node cannot know how much time has passed, so a lease that it holds may be over. Two signs tell:
//! the wall clock goes ahead of the boot clock, once somebody has put it right; and where the hypervisor
//! has a `vmclock` device, its disruption marker changes. A wall clock that is set ahead for another reason
//! looks the same: that costs a round of heartbeats, once.

use std::fs::File;
use std::os::unix::fs::FileExt;

/// The device, where the kernel and the hypervisor have it; most systems let only root read it.
const VMCLOCK: &str = "/dev/vmclock0";
/// Of the marker in it, 8 bytes.
const MARKER_AT: u64 = 16;
/// The wall clock may gain this part of the time that passes, and a little: time daemons slew it.
const SLEW_PART: u64 = 8;

/// Compares the clocks, look by look.
#[derive(Debug)]
pub struct Standstill {
    /// Shorter ones do not matter.
    least_us: u64,
    /// Boot clock and wall clock, in microseconds, at the last look.
    last_us: Option<(u64, u64)>,
}

impl Standstill {
    /// For leases of this length: what is under a fiftieth of one is not looked for.
    pub fn new(lease_us: u64) -> Standstill {
        Standstill { least_us: lease_us / 50, last_us: None }
    }

    /// Whether the wall clock has gone ahead of the boot clock since the last look.
    pub fn look(&mut self, boot_us: u64, wall_us: u64) -> bool {
        let Some((last_boot_us, last_wall_us)) = self.last_us.replace((boot_us, wall_us)) else {
            return false;
        };
        let passed_us = boot_us.saturating_sub(last_boot_us);
        let by_wall_us = wall_us.saturating_sub(last_wall_us);
        by_wall_us > passed_us + passed_us / SLEW_PART + self.least_us
    }
}

/// What the hypervisor says of disruptions.
#[derive(Debug)]
pub struct DisruptionMarker {
    file: Option<File>,
    last: Option<u64>,
}

impl DisruptionMarker {
    /// The machine's, if it has one that this process may read.
    pub fn of_machine() -> DisruptionMarker {
        DisruptionMarker::open(VMCLOCK)
    }

    fn open(path: &str) -> DisruptionMarker {
        let mut marker = DisruptionMarker { file: File::open(path).ok(), last: None };
        marker.has_changed();
        marker
    }

    /// Whether it has changed since the last look.
    pub fn has_changed(&mut self) -> bool {
        let mut bytes = [0; 8];
        let read =
            self.file.as_ref().and_then(|file| file.read_exact_at(&mut bytes, MARKER_AT).ok());
        let Some(now) = read.map(|()| u64::from_le_bytes(bytes)) else { return false };
        self.last.replace(now).is_some_and(|last| last != now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wall_clock_that_goes_ahead_is_noticed_once() {
        let mut standstill = Standstill::new(500_000);
        assert!(!standstill.look(1_000_000, 50_000_000));
        assert!(!standstill.look(1_010_000, 50_011_000), "slewed by a tenth");
        assert!(!standstill.look(2_010_000, 51_111_000), "for longer");
        assert!(standstill.look(2_020_000, 51_321_000), "200 ms stood still");
        assert!(!standstill.look(2_030_000, 51_331_000), "no second alarm");
        assert!(!standstill.look(2_040_000, 1_000_000), "back: no time is missing");
        assert!(!standstill.look(2_050_000, 1_010_000));
    }

    #[test]
    fn a_marker_that_changes_is_noticed_once() {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        let path = file.path().to_str().expect("its name is plain");
        std::fs::write(path, [1; 24]).expect("it can be written");
        let mut marker = DisruptionMarker::open(path);
        assert!(!marker.has_changed());
        std::fs::write(path, [2; 24]).expect("it can be written");
        assert!(marker.has_changed() && !marker.has_changed());
        assert!(!DisruptionMarker::open("/nowhere").has_changed());
    }
}
