//! Command lines that earlier releases accepted, although some of their options have no effect.

use std::process::Command;

use resp::Reply;
use test_support::{Cluster, eventually, program, run};

/// Returns the exit code and the output of a tool that runs beside the cluster's config.
fn tool(cluster: &Cluster, line: &str) -> (Option<i32>, String) {
    let directory = cluster.file().parent().expect("a directory");
    let output = run(Command::new(program()).args(line.split(' ')).current_dir(directory));
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into())
}

fn set_line(cluster: &mut Cluster, line: &str) {
    cluster.set_arguments(0, &line.split(' ').collect::<Vec<_>>());
}

#[test]
fn the_check_before_an_update_works_with_connect() {
    let mut cluster = Cluster::start_with("lease = '2s'");
    let (file, master) = (cluster.file().display(), cluster.address(cluster.master()));
    let line = format!("member sync {file} --yes --before-update --connect {master}");
    assert_eq!(tool(&cluster, &line).0, Some(0));
    cluster.kill(cluster.replica());
    eventually("the update is refused", || (tool(&cluster, &line).0 == Some(1)).then_some(()));
    assert_eq!(tool(&cluster, &format!("{line} --allow-outage")).0, Some(0));
}

#[test]
fn a_standalone_node_and_its_tools_warn_of_harmless_options() {
    let mut cluster = Cluster::stopped(1, "");
    let address = cluster.address(0).to_owned();
    let (dir, port) = (cluster.dir(0).display(), cluster.port(0));
    let line = format!("--dir {dir} --port {port} --user default --sni a --insecure");
    for option in ["--tls", "--cert a"] {
        set_line(&mut cluster, &format!("{line} {option}"));
        assert!(cluster.refuses_to_start(0).1.contains("protect this node"), "{option}");
    }
    set_line(&mut cluster, &format!("{line} --pass="));
    assert!(cluster.refuses_to_start(0).1.contains("--pass is empty"));
    set_line(&mut cluster, &line);
    cluster.start_all();
    eventually("the node serves", || {
        cluster.call(0, &["SET", "k", "v"]).ok().filter(|reply| *reply == Reply::OK)
    });
    for option in ["user", "sni", "insecure"] {
        cluster.wait_for_log(0, &format!("--{option} has no effect"));
    }
    for (line, text) in [
        (format!("backup --to b --connect {address} --log a=b=c").as_str(), "invalid --log"),
        ("restore --from b --dir one --node a", "--node has no effect"),
        ("restore --from b --dir two --first-start", "Restored 1 key"),
        ("restore --from b --dir two --first-start", "Nothing was restored"),
    ] {
        let (code, output) = tool(&cluster, line);
        assert!(code == Some(0) && output.contains(text), "{line}: {output}");
    }
}

#[test]
fn credentials_beside_a_config_are_refused_only_if_the_node_would_lack_that_protection() {
    let mut cluster = Cluster::stopped(1, "");
    let line = format!("--config {} --node n1 --rejoin", cluster.file().display());
    for (option, table) in [("--tls", "[tls]"), ("--pass other", "[auth]")] {
        set_line(&mut cluster, &format!("{line} {option}"));
        assert!(cluster.refuses_to_start(0).1.contains(table), "{option}");
    }
    cluster.set_settings("[auth]\npassword = 'secret'");
    cluster.start_all();
    cluster.wait_for_log(0, "--pass has no effect");
    eventually("the config's password works", || {
        cluster.call(0, &["AUTH", "secret"]).ok().filter(|reply| *reply == Reply::OK)
    });
}
