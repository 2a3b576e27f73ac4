//! The protocol's scenarios as scripts: `golden/*.script`, each named after what it shows.
//! `cluster.rs` says what the commands do. With `UPDATE_GOLDENFILES=1` in the
//! environment the traces are written anew, to be reviewed as a diff.

mod cluster;
mod runner;
mod text;

#[test]
fn scripts() {
    let directory =
        std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/paxos_scenarios/golden");
    let mut scripts: Vec<_> = std::fs::read_dir(&directory)
        .expect("the scripts are part of the repository")
        .map(|entry| entry.expect("a readable directory").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "script"))
        .collect();
    scripts.sort();
    assert!(!scripts.is_empty(), "no scripts in {}", directory.display());
    for script in scripts {
        println!("{}", script.display());
        goldenscript::run(&mut runner::ScriptRunner::default(), &script)
            .unwrap_or_else(|error| panic!("{}: {error}", script.display()));
    }
}
