//! Runs the subcommands of `arakoon`.

use test_support::{Cluster, isolated_command, program, run};

/// Runs `arakoon` with the words of `line`, in the directory of the config file. Asserts that it
/// succeeds and prints the phrases, and returns its output.
#[track_caller]
pub fn succeeds(cluster: &Cluster, line: &str, phrases: &[&str]) -> String {
    ends(true, cluster, line, phrases)
}

/// Like [`succeeds`], for a command that must fail.
#[track_caller]
pub fn fails(cluster: &Cluster, line: &str, phrases: &[&str]) -> String {
    ends(false, cluster, line, phrases)
}

#[track_caller]
fn ends(with_success: bool, cluster: &Cluster, line: &str, phrases: &[&str]) -> String {
    let mut command = isolated_command(program());
    command.args(line.split(' ')).current_dir(cluster.file().with_file_name("."));
    let output = run(&mut command);
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.success(), with_success, "{line}: {text}");
    assert!(phrases.iter().all(|it| text.contains(it)), "{line}: expected {phrases:?}: {text}");
    text
}
