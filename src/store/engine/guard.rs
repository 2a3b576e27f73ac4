//! A fence around calls into an engine: what panics in there becomes damage out here.

use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};

use rustix::io::Errno;

use crate::store::rows::StoreError;

thread_local! {
    static CALLS_ENGINE: Cell<bool> = const { Cell::new(false) };
}

/// Whether a panic on this thread is about to become an error: for a panic hook, which runs before
/// it is caught.
pub fn engine_panic_is_caught() -> bool {
    CALLS_ENGINE.with(Cell::get)
}

/// Runs a call into the engine of this name; its panics mean damage.
pub(in crate::store) fn fenced<T>(
    engine: &str,
    call: impl FnOnce() -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    let outer = CALLS_ENGINE.replace(true);
    let result = catch_unwind(AssertUnwindSafe(call));
    CALLS_ENGINE.set(outer);
    result.unwrap_or_else(|panic| {
        let text = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| panic.downcast_ref::<&str>().copied())
            .unwrap_or("no message");
        Err(StoreError::Damaged(format!("{engine} panicked: {text}")))
    })
}

/// An I/O error that the engine of this name met. Trouble of the machine, such as a full disk or a missing
/// right, says nothing against what is in the files.
pub(in crate::store) fn io_failed(engine: &str, error: io::Error) -> StoreError {
    match is_of_content(&error) {
        true => StoreError::Damaged(format!("{engine}: {error}")),
        false => StoreError::Io(error),
    }
}

/// Whether what stands in the files is wrong, or which of them are there: a flipped bit in a name, an
/// offset or a length comes back as such an error. So is what the device has lost: the next start would
/// read the same sectors, or take pages for written that are not.
fn is_of_content(error: &io::Error) -> bool {
    use io::ErrorKind::{
        AlreadyExists, InvalidData, InvalidInput, IsADirectory, NotADirectory, NotFound,
        OutOfMemory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull,
        UnexpectedEof,
    };
    let Some(number) = error.raw_os_error() else {
        // Of the engine itself, or the system's and wrapped, as by sled: then the kind is left.
        let of_machine =
            [OutOfMemory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull];
        return !of_machine.contains(&error.kind());
    };
    let kinds = [
        AlreadyExists,
        InvalidData,
        InvalidInput,
        IsADirectory,
        NotADirectory,
        NotFound,
        UnexpectedEof,
    ];
    // EUCLEAN and EBADMSG are what file systems say of their own damage.
    let lost = [Errno::IO, Errno::UCLEAN, Errno::BADMSG].map(Errno::raw_os_error);
    lost.contains(&number) || kinds.contains(&error.kind())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_sectors_are_damage_and_a_full_disk_is_not() {
        let damaged = |number: Errno| {
            let error = io_failed("sled", number.into());
            matches!(error, StoreError::Damaged(_))
        };
        assert_eq!([Errno::IO, Errno::UCLEAN, Errno::NOENT].map(damaged), [true; 3]);
        assert_eq!([Errno::NOSPC, Errno::ACCESS, Errno::MFILE].map(damaged), [false; 3]);
        let wrapped = io::Error::new(io::ErrorKind::StorageFull, "as sled hands it on");
        assert!(matches!(io_failed("sled", wrapped), StoreError::Io(_)));
    }

    #[test]
    fn a_panic_inside_an_engine_is_damage() {
        let result = fenced("sled", || -> Result<(), StoreError> { panic!("page {} is torn", 7) });
        assert!(
            matches!(&result, Err(StoreError::Damaged(what)) if what == "sled panicked: page 7 is torn")
        );
        assert!(!engine_panic_is_caught());
    }
}
