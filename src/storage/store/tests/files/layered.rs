//! A store above rows that are kept elsewhere.

use parking_lot::Mutex;

use super::*;

struct ModelBase(Mutex<Model>);

fn within(rows: &Model, first: &[u8], end: Option<&[u8]>, reverse: bool) -> Vec<(Bytes, Bytes)> {
    let is_inside = |row: &[u8]| first <= row && end.is_none_or(|end| row < end);
    let mut found: Vec<_> = rows.clone().into_iter().filter(|(row, _)| is_inside(row)).collect();
    if reverse {
        found.reverse();
    }
    found
}

impl Base for ModelBase {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.0.lock().get(row).cloned())
    }

    fn scan(
        &self,
        first: &[u8],
        end: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &Bytes) -> bool,
    ) -> Result<(), StoreError> {
        let rows = within(&self.0.lock(), first, end, reverse);
        rows.iter().all(|(row, value)| visit(row, value));
        Ok(())
    }

    fn hide(&self, row: &[u8]) -> Result<(), StoreError> {
        self.0.lock().remove(row);
        Ok(())
    }

    fn hide_range(&self, first: &[u8], end: Option<&[u8]>) -> Result<(), StoreError> {
        self.0.lock().retain(|row, _| row[..] < *first || end.is_some_and(|end| row[..] >= *end));
        Ok(())
    }
}

#[test]
fn changes_and_deletions_cover_the_base_through_flushes_and_merges() {
    let (directory, mut random) =
        (tempfile::tempdir().expect("a directory"), fastrand::Rng::with_seed(1));
    let name = |space: u32, number: u8| row(space, &format!("{number:02}"));
    let mut model: Model =
        (0..60).map(|it| (name(1 + u32::from(it % 2), it / 3 * 2), "base".into())).collect();
    let uncached = StoreOptions { cache_bytes: 0, ..options() };
    let (store, _) = Store::open(uncached, place(tables, directory.path(), "")).expect("opens");
    let store = store.above(Box::new(ModelBase(Mutex::new(model.clone()))), 7).expect("is empty");
    for index in 8..48 {
        let (mut entry, spaces) = (store.entry(), if index < 30 { 1..=2 } else { 1..=1 });
        for _ in 0..3 {
            let row = name(random.u32(spaces.clone()), random.u8(..40));
            if random.bool() {
                entry.put(&row, index.to_string().into());
                model.insert(row, index.to_string().into());
            } else {
                entry.delete(&row);
                model.remove(&row);
            }
        }
        if index == 30 {
            entry.retire_space(2);
            model.retain(|row, _| row[3] == 1);
        }
        entry.commit(index);
        if index % 2 == 0 {
            store.freeze_for_flush();
            while store.flush_step(&|| index).expect("flushes").worked() {}
        }
        let view = store.read();
        assert_eq!(all(&view), model, "at {index}");
        for number in 0..40 {
            let (first, end) = (name(1, number), name(random.u32(1..=2), random.u8(..40)));
            assert_eq!(view.get(&first).expect("reads").as_ref(), model.get(&first));
            let (reverse, count, mut found) = (random.bool(), random.usize(1..9), Vec::new());
            let visit = &mut |row: &[u8], value: &Bytes| {
                found.push((Bytes::copy_from_slice(row), value.clone()));
                found.len() < count
            };
            view.scan(&first, Some(&end), reverse, visit).expect("scans");
            let mut expected = within(&model, &first, Some(&end), reverse);
            expected.truncate(count);
            assert_eq!(found, expected, "at {index}");
        }
    }
}
