//! Encrypted backups.
//!
//! `tests/fixtures/backup-4.tar.gz` has format 4, and is encrypted to [`KEYS`] 0 and 1. It has the empty
//! state, entries, a second snapshot and further entries. Its last writes are `DEL list` and
//! `SET after deletion`.

use std::path::Path;
use std::process::Command;

use resp::Reply;
use test_support::{Cluster, eventually, released_program, report_skipped};

use super::files::{files, unpack};
use super::{BACK_UP, Follower, Outcome, RESTORE, arakoon, ask, command, last_index, restore};

/// Public and private keys from `age-keygen`, which protect nothing but the data of these tests.
pub const KEYS: [(&str, &str); 3] = [
    (
        "age1ee423zlvugxqtek3geeznfpj2d4g9yght9c6ng9zr7vvzqk3dsrs7v4y38",
        "AGE-SECRET-KEY-1DX9P56WT3D89T9EHXUN46J86R2WTCX8CSVL79ZUV6X3R8E9A3AQS0VZCQ6",
    ),
    (
        "age1f8ycuxllmtvnt29shsm5hvl053z7g3cfwryht54vrmkm2qkes3ds5tzqqe",
        "AGE-SECRET-KEY-1E6LH0X7KRF4E9ZC9GULFTWFDSLA8NLL74WM8RRA6QUCLCP4KVZAS3SYDF3",
    ),
    (
        "age1p2wwxsk5lqt33jtqmff8quyzahdt6x0sd0v546nwkpzejervd4zqzpun6u",
        "AGE-SECRET-KEY-16J57K4RSXQM0R85CMT9PRD9YMR8X3FV5N92GEWKXRH743HPF73HQ752VD3",
    ),
];

/// Writes each private key to `keyN.txt` beside the config.
pub fn write_keys(cluster: &Cluster) {
    for (number, (public, private)) in KEYS.iter().enumerate() {
        let text = format!("# public key: {public}\n{private}\n");
        super::super::write(cluster, &format!("key{number}.txt"), &text);
    }
}

/// Returns the names and the content of the files in a directory.
fn contents(directory: &Path) -> Vec<(String, Vec<u8>)> {
    let paths = std::fs::read_dir(directory).expect("list").map(|it| it.expect("a file").path());
    let read =
        |path: std::path::PathBuf| (path.display().to_string(), std::fs::read(path).expect("read"));
    let mut files: Vec<_> = paths.map(read).collect();
    files.sort();
    files
}

fn reveals(directory: &Path, text: &str) -> bool {
    contents(directory)
        .iter()
        .any(|(_, bytes)| memchr::memmem::find(bytes, text.as_bytes()).is_some())
}

#[test]
fn a_backup_of_format_4_needs_one_of_its_keys() {
    let (mut cluster, directory) = unpack("backup-4");
    write_keys(&cluster);
    let listed = ["It is encrypted to", KEYS[0].0, KEYS[1].0];
    arakoon(&cluster, "backup --list backup").succeeds_with(&listed);
    super::super::write(&cluster, "public.txt", KEYS[0].0);
    for line in [
        RESTORE,
        "history --from backup",
        "export --from backup --file dump.rdb",
        "restore-keys --from backup --db 0 --config cluster.toml",
    ] {
        let with = |key: &str| arakoon(&cluster, &format!("{line} --decrypt-with {key}"));
        arakoon(&cluster, line).fails_with(&["is encrypted to", KEYS[0].0, "--decrypt-with"]);
        with("key2.txt").fails_with(&["wrong private key", KEYS[2].0, KEYS[0].0]);
        with("public.txt").fails_with(&["line 1 of public.txt is a public key"]);
        let misplaced = with(KEYS[0].1);
        misplaced.fails_with(&["not the key itself"]);
        assert!(!misplaced.has(&[KEYS[0].1]) && !cluster.dir(0).exists());
    }
    arakoon(&cluster, "backup --verify backup --decrypt-with key0.txt").succeeds_with(&["intact"]);
    arakoon(&cluster, "history --from backup --command del --decrypt-with key1.txt").succeeds_with(
        &["restore-keys --from backup --decrypt-with key1.txt --until", "--match list"],
    );
    arakoon(&cluster, "export --from backup --file dump.rdb --decrypt-with key0.txt")
        .succeeds_with(&["Exported 3 keys"]);
    std::fs::remove_file(directory.join("manifest")).expect("remove");
    arakoon(&cluster, RESTORE).fails_with(&["manifest is missing", "--decrypt-with"]);
    arakoon(&cluster, &format!("{RESTORE} --decrypt-with key1.txt")).succeeds_with(&["3 keys"]);
    cluster.start_all();
    assert_eq!(ask(&cluster, &["GET", "after"]), Reply::bulk("deletion"));
    assert_eq!(ask(&cluster, &["HGET", "hash", "field"]), Reply::bulk("value"));
}

#[test]
fn following_repair_and_retention_need_no_private_key_and_reveal_nothing() {
    let mut cluster = Cluster::single_node();
    write_keys(&cluster);
    let directory = cluster.file().with_file_name("backup");
    let secrets = ["Zq8Key3xWv", "Hn5Value7rTb", "Jm2User9cXp"];
    // Random bytes make the snapshot longer than one reply.
    let long: String = std::iter::repeat_with(fastrand::alphanumeric).take(1200 << 10).collect();
    ask(&cluster, &["MSET", secrets[0], secrets[1], "long", &long]);
    ask(&cluster, &["ACL", "SETUSER", secrets[2]]);
    ask(&cluster, &["SAVE"]);
    arakoon(&cluster, "backup --config cluster.toml --to plain").succeeds_with(&[]);
    assert!(secrets.iter().all(|it| reveals(&directory.with_file_name("plain"), it)));
    let manifest =
        std::fs::read_to_string(directory.with_file_name("plain/manifest")).expect("read");
    let hashes = manifest.split('"').filter(|word| word.len() == 64);
    let hidden: Vec<&str> = hashes.chain(secrets).collect();
    let reveals_nothing = || hidden.iter().all(|it| !reveals(&directory, it));

    let mut follow = command(&cluster, &format!("{BACK_UP} --follow"));
    follow.env("ARAKOON_ENCRYPT_TO", format!("{} {}", KEYS[1].0, KEYS[0].0));
    let follower = Follower::spawn(follow, directory.with_file_name("backup.log"));
    follower.wait_for("following the log");
    ask(&cluster, &["SET", "followed", secrets[1]]);
    let followed = last_index(&cluster);
    follower.stop();
    assert!(hidden.len() > secrets.len() && reveals_nothing());

    let again = format!("{BACK_UP} --encrypt-to {} --encrypt-to {}", KEYS[0].0, KEYS[1].0);
    ask(&cluster, &["SET", "resumed", "1"]);
    std::fs::remove_file(&files(&directory, "entries")[0]).expect("remove");
    arakoon(&cluster, &again).succeeds_with(&["LOST FILES", "complete and verified"]);
    let snapshot = files(&directory, "snapshot").pop().expect("a snapshot");
    let mut bytes = std::fs::read(&snapshot).expect("read");
    bytes[5000] ^= 1;
    std::fs::write(&snapshot, bytes).expect("write");
    for option in ["", " --decrypt-with key0.txt"] {
        arakoon(&cluster, &format!("backup --verify backup{option}"))
            .fails_with(&["snapshot is damaged"]);
    }
    arakoon(&cluster, &again).succeeds_with(&["LOST FILES", "complete and verified"]);
    std::fs::remove_file(directory.join("manifest")).expect("remove");
    arakoon(&cluster, &again).succeeds_with(&["is rebuilt", "complete and verified"]);
    let export = |index| {
        let line =
            format!("export --from backup --decrypt-with key0.txt --file x.rdb --until {index}");
        arakoon(&cluster, &line)
    };
    export(followed).succeeds_with(&["Exported 3 keys"]);
    assert!(reveals_nothing());

    eventually("retention drops the old moments", || {
        ask(&cluster, &["SET", "resumed", "2"]);
        arakoon(&cluster, &format!("{again} --keep 1ms --snapshot-every 1ms")).succeeds_with(&[]);
        export(followed).has(&["does not cover"]).then_some(())
    });
    restore(&mut cluster, "--decrypt-with key1.txt");
    assert_eq!(ask(&cluster, &["GET", "long"]), Reply::bulk(long));
    assert_eq!(
        cluster.redis_cli(0, &["MGET", "followed", "resumed"]),
        format!("{}\n2", secrets[1])
    );
}

#[test]
fn a_run_with_other_keys_or_none_changes_nothing() {
    let cluster = Cluster::single_node();
    let directory = cluster.file().with_file_name("backup");
    let to = |key: &str| arakoon(&cluster, &format!("{BACK_UP} --encrypt-to {key}"));
    let misplaced = to(KEYS[0].1);
    misplaced.fails_with(&["this is a private key"]);
    assert!(!misplaced.has(&[KEYS[0].1]));
    to(&KEYS[0].0[..61]).fails_with(&["key 1 is not a public key"]);
    to("").fails_with(&["it is empty"]);
    ask(&cluster, &["SET", "key", "1"]);
    to(KEYS[0].0).succeeds_with(&["It is encrypted to"]);
    ask(&cluster, &["SET", "key", "2"]);
    let is_refused = |phrases: &[&str]| {
        let before = contents(&directory);
        arakoon(&cluster, BACK_UP).fails_with(&["no public key was given", "--encrypt-to"]);
        phrases.iter().for_each(|phrase| to(KEYS[1].0).fails_with(&[phrase, KEYS[0].0]));
        assert!(contents(&directory) == before);
    };
    is_refused(&["and not to"]);
    std::fs::remove_file(directory.join("manifest")).expect("remove");
    is_refused(&["and not to"]);
    files(&directory, "snapshot").iter().for_each(|it| std::fs::remove_file(it).expect("remove"));
    is_refused(&["and not to"]);
    // This is what an interrupted first run leaves.
    std::fs::write(directory.join("incomplete"), "").expect("write");
    is_refused(&[]);

    std::fs::remove_dir_all(&directory).expect("remove");
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    to(KEYS[0].0).fails_with(&["cannot be encrypted in place"]);
}

#[test]
fn a_released_program_leaves_an_encrypted_backup_alone() {
    let Some(released) = released_program() else {
        return report_skipped("ARAKOON_RELEASED names no program");
    };
    let (_cluster, directory) = unpack("backup-4");
    for has_manifest in [true, false] {
        if !has_manifest {
            std::fs::remove_file(directory.join("manifest")).expect("remove");
        }
        let data = || [files(&directory, "snapshot"), files(&directory, "entries")];
        let before = data();
        for line in [BACK_UP, RESTORE] {
            let mut command = Command::new(&released);
            command.args(line.split(' ')).current_dir(directory.with_file_name("."));
            Outcome::of(&mut command).fails_with(&[]);
        }
        assert!(data() == before && directory.join("manifest").exists() == has_manifest);
    }
}
