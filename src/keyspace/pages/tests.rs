//! Tests the encoding of page tables. `tests/persistence/maxstorage-keys.test.mjs` tests paging with a store.

use super::*;
use crate::bytes::Rng;

const POSITION: usize = SEGMENTS + 7;

fn paged() -> Keyspace {
    let mut space = Keyspace::new(2, 1);
    space.allocate_page_tables(1).unwrap();
    space.update_page_table(POSITION, &mut |table| {
        table.replace_directory(Blob { id: 1 << 35, length: 100 });
        table.counts = Counts { keys: 9, volatile: 4, bytes: 1 << 33, stored_bytes: 1 << 34, ..Counts::default() };
        table.next_expiry = Some(1 << 41);
        table.amend(1, 2);
    });
    space
}

#[test]
fn changes_apply_once_even_if_the_manifest_already_has_them() {
    let mut space = paged();
    space.take_table_changes();
    space.update_page_table(POSITION, &mut |table| table.amend(3, 4));
    let manifest = space.encode_page_tables().unwrap();
    space.update_page_table(POSITION, &mut |table| table.amend(5, 6));
    let changes = space.take_table_changes();

    let mut restored = Keyspace::new(2, 2);
    assert_eq!(restored.restore_page_tables(&changes), Err(TableError::Corrupt));
    for bytes in [&manifest, &changes, &changes] {
        restored.restore_page_tables(bytes).unwrap();
    }
    assert_eq!(restored.encode_page_tables(), space.encode_page_tables());
    assert_eq!((restored.database(1).len(), restored.next_paged_expiry()), (9, Some(1 << 41)));
    assert_eq!(Keyspace::new(1, 2).restore_page_tables(&manifest), Err(TableError::Databases));
}

#[test]
fn damaged_tables_do_not_panic() {
    let intact = paged().encode_page_tables().unwrap();
    let mut rng = Rng::new(1);
    let mut space = Keyspace::new(2, 2);
    for length in 1..intact.len() {
        assert_eq!(space.restore_page_tables(&intact[..length]), Err(TableError::Corrupt));
    }
    for _ in 0..5000 {
        let mut bytes = intact.clone();
        bytes[rng.below(intact.len())] = rng.next_u64() as u8;
        _ = space.restore_page_tables(&bytes);
    }
}
