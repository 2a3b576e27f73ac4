//! Runs the Paxos scenarios in `golden/`. Each script is named after the behaviour that it shows,
//! and `runner.rs` describes the commands. `UPDATE_GOLDENFILES=1` rewrites the traces; review the
//! diff.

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
