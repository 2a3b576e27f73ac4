//! Guards calls into an engine: converts panics into corruption errors, and classifies I/O errors.

use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};

use rustix::io::Errno;

use crate::store::rows::StoreError;

thread_local! {
    static CALLS_ENGINE: Cell<bool> = const { Cell::new(false) };
}

/// Returns whether a panic on this thread will be caught and converted into an error. The panic
/// hook needs this because it runs before the panic is caught.
pub fn engine_panic_is_caught() -> bool {
    CALLS_ENGINE.with(Cell::get)
}

/// Runs a call into the named engine and reports a panic as [`StoreError::Damaged`].
pub(in crate::store) fn guarded<T>(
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

/// Classifies an I/O error from the named engine. A problem of the environment, such as a full disk
/// or a missing permission, is not treated as corruption.
pub(in crate::store) fn io_failed(engine: &str, error: io::Error) -> StoreError {
    match indicates_corruption(&error) {
        true => StoreError::Damaged(format!("{engine}: {error}")),
        false => StoreError::Io(error),
    }
}

/// Returns whether `error` indicates corrupt or missing files, as a flipped bit in a name, offset
/// or length would cause. Data loss in the device also counts: after a restart, the engine would
/// read the same bad sectors, or assume that unwritten pages were written.
fn indicates_corruption(error: &io::Error) -> bool {
    use io::ErrorKind::{
        AlreadyExists, InvalidData, InvalidInput, IsADirectory, NotADirectory, NotFound,
        OutOfMemory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull,
        UnexpectedEof,
    };
    let Some(number) = error.raw_os_error() else {
        // There is no errno: the engine created this error, or wrapped a system error as sled does.
        // Classify the error by its kind alone.
        let environmental =
            [OutOfMemory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull];
        return !environmental.contains(&error.kind());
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
    // File systems report their own corruption as EUCLEAN or EBADMSG.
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
        let wrapped = io::Error::new(io::ErrorKind::StorageFull, "wrapped by sled");
        assert!(matches!(io_failed("sled", wrapped), StoreError::Io(_)));
    }

    #[test]
    fn a_panic_inside_an_engine_is_damage() {
        let result = guarded("sled", || -> Result<(), StoreError> { panic!("page {} is torn", 7) });
        assert!(
            matches!(&result, Err(StoreError::Damaged(what)) if what == "sled panicked: page 7 is torn")
        );
        assert!(!engine_panic_is_caught());
    }
}
