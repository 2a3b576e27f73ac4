//! Detects that the machine and its clocks were paused, as happens to a virtual machine that is
//! stopped or migrated.
//!
//! A paused node cannot know how much time has passed, so its lease may have expired. There are two
//! signs. The wall clock jumps ahead of the boot clock when it is corrected after the pause. If the
//! hypervisor provides a `vmclock` device, it changes a number in that device, the disruption
//! marker. A wall clock that is set forward for another reason causes a false alarm, which costs
//! one round of heartbeats.

use std::fs::File;
use std::os::unix::fs::FileExt;

/// The path of the `vmclock` device, through which a hypervisor reports pauses and migrations. It
/// exists only if the kernel and the hypervisor support it, and on most systems only root can read
/// it.
pub const VMCLOCK: &str = "/dev/vmclock0";
/// The offset of the disruption marker in the `vmclock` device. The marker is an 8-byte number that
/// the hypervisor changes when it pauses or migrates the machine.
const MARKER_OFFSET: u64 = 16;
/// Time daemons may speed up the wall clock, so it may gain up to `elapsed / SLEW_DIVISOR` on the
/// boot clock without that counting as a pause.
const SLEW_DIVISOR: u64 = 8;

/// Detects pauses by comparing successive readings of the boot clock and the wall clock.
#[derive(Debug)]
pub struct PauseDetector {
    /// The minimum duration of a pause to report, in microseconds.
    pause_us_min: u64,
    /// The boot clock and the wall clock at the last check, in microseconds.
    last_us: Option<(u64, u64)>,
}

impl PauseDetector {
    /// Creates a detector that ignores pauses shorter than 2% of a lease.
    pub fn new(lease_us: u64) -> PauseDetector {
        PauseDetector { pause_us_min: lease_us / 50, last_us: None }
    }

    /// Returns whether the wall clock has jumped ahead of the boot clock since the last check.
    pub fn check(&mut self, boot_us: u64, wall_us: u64) -> bool {
        let Some((last_boot_us, last_wall_us)) = self.last_us.replace((boot_us, wall_us)) else {
            return false;
        };
        let passed_us = boot_us.saturating_sub(last_boot_us);
        let by_wall_us = wall_us.saturating_sub(last_wall_us);
        by_wall_us > passed_us + passed_us / SLEW_DIVISOR + self.pause_us_min
    }
}

/// The disruption marker: a number in the hypervisor's `vmclock` device that changes when the
/// machine is paused or migrated.
#[derive(Debug)]
pub struct DisruptionMarker {
    file: Option<File>,
    last: Option<u64>,
}

impl DisruptionMarker {
    /// Opens the `vmclock` device, through which a hypervisor reports that it has disrupted the
    /// machine's clocks. If this process cannot read the device, no disruption is ever reported.
    pub fn of_machine() -> DisruptionMarker {
        DisruptionMarker::open(VMCLOCK)
    }

    fn open(path: &str) -> DisruptionMarker {
        let mut marker = DisruptionMarker { file: File::open(path).ok(), last: None };
        marker.has_changed();
        marker
    }

    /// Returns whether the hypervisor has signalled a pause or migration since the last check.
    pub fn has_changed(&mut self) -> bool {
        let mut bytes = [0; 8];
        let read =
            self.file.as_ref().and_then(|file| file.read_exact_at(&mut bytes, MARKER_OFFSET).ok());
        let Some(now) = read.map(|()| u64::from_le_bytes(bytes)) else { return false };
        self.last.replace(now).is_some_and(|last| last != now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forward_jump_of_the_wall_clock_is_reported_once() {
        let mut detector = PauseDetector::new(500_000);
        assert!(!detector.check(1_000_000, 50_000_000));
        assert!(!detector.check(1_010_000, 50_011_000), "slewed by a tenth");
        assert!(!detector.check(2_010_000, 51_111_000), "slewed for a whole second");
        assert!(detector.check(2_020_000, 51_321_000), "paused for 200 ms");
        assert!(!detector.check(2_030_000, 51_331_000), "no second alarm");
        assert!(!detector.check(2_040_000, 1_000_000), "a backward jump is not a pause");
        assert!(!detector.check(2_050_000, 1_010_000));
    }

    #[test]
    fn a_change_of_the_marker_is_reported_once() {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        let path = file.path().to_str().expect("the path is UTF-8");
        std::fs::write(path, [1; 24]).expect("it can be written");
        let mut marker = DisruptionMarker::open(path);
        assert!(!marker.has_changed());
        std::fs::write(path, [2; 24]).expect("it can be written");
        assert!(marker.has_changed() && !marker.has_changed());
        assert!(!DisruptionMarker::open("/nowhere").has_changed());
    }
}
