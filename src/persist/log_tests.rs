use super::*;

fn set(log: &mut LogBuffer, key: &str) {
    let argv: [Box<[u8]>; 3] = [b"SET"[..].into(), key.as_bytes().into(), b"1"[..].into()];
    log.effect(0, Words::Made(&argv));
}

/// Decodes a frame into the number of its first effect, and the time and keys of each unit.
fn read(frame: &[u8]) -> (u64, Vec<(i64, String)>) {
    let (version, mut body) = frame::read(frame, Kind::Log).expect("a frame");
    let first = Header::take(&mut body, version).expect("a header").first;
    let (mut found, mut time) = (Vec::new(), 0);
    while !body.is_empty() {
        time += frame::take::<i64>(&mut body).expect("a time");
        let mut keys = String::new();
        while frame::take::<u32>(&mut body).expect("a count") > 0 {
            let (_db, _name, key, _value): (u32, &str, &str, &str) = frame::take(&mut body).expect("an effect");
            keys.push_str(key);
        }
        found.push((time, keys));
    }
    (first, found)
}

#[test]
fn an_open_unit_enters_a_frame_only_once_it_is_complete() {
    let mut log = LogBuffer::new(6);
    log.begin(7, 1000);
    set(&mut log, "a");
    log.end();
    log.begin(8, 1500);
    set(&mut log, "b");
    set(&mut log, "c");
    assert_eq!(log.last(), 7);
    assert_eq!(read(&log.frame(1, 0, 0)), (7, vec![(1000, "a".into())]));
    assert!(log.is_empty());
    set(&mut log, "d");
    log.end();
    log.begin(11, 1400);
    set(&mut log, "e");
    log.end();
    assert_eq!(log.last(), 11);
    assert_eq!(read(&log.frame(1, 0, 0)), (8, vec![(1500, "bcd".into()), (1400, "e".into())]));
}

#[test]
fn a_long_open_unit_stays_in_its_buffer() {
    let (mut log, long) = (LogBuffer::new(0), "k".repeat(2 * SMALL_BUFFER));
    log.begin(1, 1000);
    set(&mut log, "a");
    log.end();
    log.begin(2, 1500);
    set(&mut log, &long);
    let buffer = log.units.as_ptr();
    assert_eq!(read(&log.frame(1, 0, 0)), (1, vec![(1000, "a".into())]));
    assert_eq!(log.units.as_ptr(), buffer);
    set(&mut log, "b");
    log.end();
    assert_eq!(read(&log.frame(1, 0, 0)), (2, vec![(1500, long + "b")]));
}
