//! Builds RDB files by hand, with the encodings and opcodes that the installed Redis does not write.

use fastrand::Rng;

pub fn length(number: u64) -> Vec<u8> {
    match number {
        0..64 => vec![number as u8],
        64..0x4000 => (0x4000 | number as u16).to_be_bytes().to_vec(),
        _ => [&[0x81][..], &number.to_be_bytes()].concat(),
    }
}

pub fn string(text: impl AsRef<[u8]>) -> Vec<u8> {
    [&length(text.as_ref().len() as u64), text.as_ref()].concat()
}

/// Encodes a key with a value of the type `kind`.
pub fn record(kind: u8, key: &str, value: &[u8]) -> Vec<u8> {
    [&[kind], &string(key)[..], value].concat()
}

/// Puts a header and a checksum around `records`.
pub fn sealed(header: &str, records: &[u8]) -> Vec<u8> {
    let mut file = [header.as_bytes(), records, &[0xff]].concat();
    file.extend(crc::Crc::<u64>::new(&crc::CRC_64_REDIS).checksum(&file).to_le_bytes());
    file
}

/// Encodes the id of the module type "MBbloomCF", and one item of each kind.
pub fn module_data() -> Vec<u8> {
    let items = [&[2, 2, 1, 7, 3][..], &[0; 4], &[4], &[0; 8], &[5], &string("{}"), &[0]];
    [length(0x3016_e5a2_8982_1404), items.concat()].concat()
}

/// Encodes a ziplist of short strings.
pub fn ziplist(elements: &[String]) -> Vec<u8> {
    let (mut entries, mut previous) = (Vec::new(), 0);
    for element in elements {
        entries.push(previous as u8);
        entries.extend(string(element));
        previous = 2 + element.len();
    }
    let size = 11 + entries.len() as u32;
    let sizes = [size.to_le_bytes(), (size - 1 - previous as u32).to_le_bytes()].concat();
    string([&sizes[..], &(elements.len() as u16).to_le_bytes(), &entries, &[0xff]].concat())
}

/// Encodes a listpack of short strings.
pub fn listpack(elements: &[String]) -> Vec<u8> {
    let entry = |text: &String| {
        [&[0x80 | text.len() as u8], text.as_bytes(), &[text.len() as u8 + 1]].concat()
    };
    let entries: Vec<u8> = elements.iter().flat_map(entry).collect();
    let size = (7 + entries.len() as u32).to_le_bytes();
    let count = u16::try_from(elements.len()).unwrap_or(u16::MAX).to_le_bytes();
    string([&size[..], &count, &entries, &[0xff]].concat())
}

/// Encodes a stream of RDB type `kind`. It has the entry 5-0, which is pending for the consumer
/// "c". In type 27, the deleted entry 4-0 is pending without an owner.
pub fn stream(kind: u8) -> Vec<u8> {
    let raw = |ms: u128| (ms << 64).to_be_bytes().to_vec();
    let since = |first: u8, bytes: Vec<u8>| if kind >= first { bytes } else { Vec::new() };
    let time = || 1000u64.to_le_bytes().to_vec();
    let node = ["1", "0", "1", "f", "0", "2", "0", "0", "v", "4"].map(String::from);
    let entries = [vec![1], string(raw(5)), listpack(&node), vec![1, 5, 0]];
    let group = [vec![1], string("g"), vec![5, 0], since(19, vec![2])];
    let released = since(27, [raw(4), time(), vec![1]].concat());
    let pending = [vec![1 + u8::from(kind == 27)], released, raw(5), time(), vec![3]];
    let consumer = [vec![1], string("c"), time(), since(21, time()), vec![1], raw(5)];
    let producers = [vec![60, 9, 1], string("p"), vec![1], string("m"), vec![5, 0, 1, 0]];
    [
        entries.concat(),
        since(19, vec![5, 0, 4, 0, 2]),
        group.concat(),
        pending.concat(),
        consumer.concat(),
        since(27, [vec![1], raw(4)].concat()),
        since(26, producers.concat()),
    ]
    .concat()
}

/// Returns a valid file of Redis 8.8 or Valkey 9 with random records.
pub fn file(rng: &mut Rng) -> Vec<u8> {
    let is_valkey = rng.u8(..4) == 0;
    let mut records = Vec::new();
    for number in 0..rng.usize(1..12) {
        records.extend(opcode(rng, is_valkey));
        let kind = rng.u8(..=if is_valkey { 22 } else { 28 });
        let kind = if matches!(kind, 6 | 8) { 0 } else { kind };
        records.extend(record(kind, &format!("k{number}"), &value(kind, is_valkey, rng)));
    }
    sealed(if is_valkey { "VALKEY080" } else { "REDIS0014" }, &records)
}

fn opcode(rng: &mut Rng, is_valkey: bool) -> Vec<u8> {
    match rng.u8(0xee..0xff) {
        0xf3 if is_valkey => [vec![0xf3], string("job"), vec![1, 0, 9]].concat(),
        0xf3 => vec![0xf3, 1, 0, 1, 2, 3, 2, 9, 0],
        0xf4 => vec![0xf4, 1, 2, 3],
        0xf5 => [vec![0xf5], string("#!lua name=l")].concat(),
        0xf7 => [vec![0xf7], module_data()].concat(),
        0xf8 => [vec![0xf8], length(rng.u64(..))].concat(),
        0xf9 => vec![0xf9, rng.u8(..)],
        0xfa => record(0xfa, if rng.bool() { "lua" } else { "ctime" }, b"\xc1\x01\x02"),
        0xfb => [vec![0xfb], length(rng.u64(..)), vec![0]].concat(),
        0xfc => [&[0xfc][..], &rng.i64(..).to_le_bytes()].concat(),
        0xfd => [&[0xfd][..], &rng.i32(..).to_le_bytes()].concat(),
        0xfe => vec![0xfe, rng.u8(..18)],
        _ => Vec::new(),
    }
}

/// Encodes a value of the type `kind` whose strings are distinct numbers.
fn value(kind: u8, is_valkey: bool, rng: &mut Rng) -> Vec<u8> {
    let (count, start) = (rng.u8(..5), rng.u64(1..1 << 40));
    let numbers = |each: u8| (start..).take((count * each).into()).map(|it| it.to_string());
    let texts = |each: u8| numbers(each).collect::<Vec<_>>();
    let counted = |before: &[u8], after: &[u8]| -> Vec<u8> {
        let element = |name| [before, &string(name), after].concat();
        [count].into_iter().chain(numbers(1).flat_map(element)).collect()
    };
    let time = start.to_le_bytes();
    match kind {
        0 => b"\xc3\x05\x0a\x00a\xe0\x00\x00".to_vec(),
        1 | 2 => counted(b"", b""),
        3 => counted(b"", if rng.bool() { b"\x031.5" } else { b"\xfe" }),
        4 => counted(b"", b"\xc0\x07"),
        5 => counted(b"", &rng.f64().to_le_bytes()),
        7 => module_data(),
        9 => string(b"\x01\x01f\x01\x02v..\xff"),
        10 | 12 | 13 => ziplist(&texts(2)),
        11 => string(b"\x02\0\0\0\x02\0\0\0\xff\xff\x01\0"),
        14 => [vec![2], ziplist(&texts(1)), ziplist(&texts(3))].concat(),
        16 | 17 | 20 => listpack(&texts(2)),
        18 => [vec![2, 1], string("plain"), vec![2], listpack(&texts(1))].concat(),
        22 if is_valkey => counted(b"", &[&b"\x01v"[..], &time].concat()),
        22 => counted(&length(start), b"\x01v"),
        23 => listpack(&texts(3)),
        24 => [&time[..], &counted(&[rng.u8(..3)], b"\x01v")].concat(),
        25 => [&time[..], &listpack(&texts(3))].concat(),
        28 => [&[2, 1, 1, 0, 3, 1, b'x', 9, 1][..], &time].concat(),
        _ => stream(kind),
    }
}
