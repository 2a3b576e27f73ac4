//! Presents the runs as an engine.

use bytes::Bytes;

use super::Runs;
use crate::store::change::Change;
use crate::store::engine::{Engine, EngineRows, EngineSpace, GarbageLimit, Ingest};
use crate::store::portion::{Part, Portion};
use crate::store::rows::StoreError;

impl EngineRows for Runs {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.current.get(row)
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], Bytes) -> bool,
    ) -> Result<(), StoreError> {
        self.current.scan(first, end, reverse, visit)
    }

    fn get_part(&self, row: &[u8], part: Part) -> Result<Option<Portion>, StoreError> {
        self.current.get_part(row, part)
    }

    fn scan_part(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        part: Part,
        visit: &mut dyn FnMut(&[u8], Option<Portion>) -> bool,
    ) -> Result<(), StoreError> {
        self.current.scan_part(first, end, reverse, part, visit)
    }
}

impl Ingest for Runs {
    fn row_bytes_max(&self) -> usize {
        usize::MAX
    }

    fn ingest(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), StoreError> {
        self.write(|writer| writer.ingest(changes))
    }
}

impl Engine for Runs {
    fn apply(&self, changes: &[Change]) -> Result<(), StoreError> {
        let mut changes = changes.to_vec();
        changes.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        Ingest::ingest(self, &mut changes.into_iter())
    }

    fn snapshot(&self) -> Option<Box<dyn EngineRows>> {
        Some(Box::new(self.current.snapshot()))
    }

    fn cached_bytes(&self) -> Option<u64> {
        Some(self.format.cached_bytes())
    }

    fn deleted_rows(&self) -> u64 {
        self.totals().tombstones
    }

    fn space(&self) -> EngineSpace {
        let space = self.totals().space;
        EngineSpace { files_bytes: space.files_bytes + self.format.index_bytes(), ..space }
    }

    fn limit_garbage(&self, limit: GarbageLimit) -> Result<(), StoreError> {
        self.write(|writer| {
            writer.limit = limit;
            Ok(())
        })
    }

    fn drop_files_within(&self, first: &[u8], end: Option<&[u8]>) -> Result<(), StoreError> {
        self.write(|writer| writer.drop_tables(first, end))
    }

    fn ingest(&self) -> Option<&dyn Ingest> {
        Some(self)
    }

    fn flush(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn collect_garbage(&self) -> Result<bool, StoreError> {
        self.write(|writer| writer.work())
    }

    fn sync(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn wipe(&self) -> Result<(), StoreError> {
        self.write(|writer| writer.wipe())
    }

    fn close(&self) -> Result<(), StoreError> {
        *self.writer.lock() = None;
        Ok(())
    }
}
