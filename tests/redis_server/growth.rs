//! What `arakoon init --from` reads from a running node, and what it refuses.

use std::os::unix::fs::PermissionsExt;

use super::*;

/// Runs `init --from` for three nodes, and returns whether it has succeeded.
fn init(site: &Site, options: &str) -> bool {
    let line = format!(
        "init --from 127.0.0.1:{} --bundles {options} 127.0.0.1 127.0.0.2 127.0.0.3",
        site.port
    );
    site.spawn(isolated_command(program()).args(line.split_whitespace())).succeeds()
}

#[test]
fn a_refusal_leaves_no_file() {
    let site = Site::new();
    let _node = site.start("");
    let refuses = |options: &str, reason: &str| {
        assert!(!init(&site, options), "{reason}");
        assert!(site.read("output").contains(reason), "{}", site.read("output"));
        assert!(["cluster.toml", "tls", "bundles"].iter().all(|name| !site.path(name).exists()));
    };
    refuses("", "put the node's password into password.txt");
    site.write("password.txt", "secret");
    refuses("", "log in as default without a password");
    site.expect("ACL SETUSER guest on nopass; CONFIG SET requirepass other", "+OK");
    refuses("", "password.txt");
    refuses("", "with --user and --password-file");
    site.write("password.txt", "other");
    refuses("", "log in as guest without a password");
    site.expect("AUTH other; ACL DELUSER guest", ":1");
    refuses(&format!("--port {}", site.port), "choose another --port");
    refuses("--id shop", "keeps its name \"single\"");
    refuses("first=127.0.0.4", "keeps its name n1");
    refuses("127.0.0.2", "listed twice");
    refuses("--backup 127.0.0.2", "a machine of its own");
    refuses("--data-dir data", "absolute");
    refuses("--data-dir /home/data", "cannot see /home");
    refuses("--http-port 80", "choose another --http-port");
    assert!(init(&site, ""), "{}", site.read("output"));
    assert!(!site.read("cluster.toml").contains("[cluster.settings]"), "defaults are not copied");
}

#[test]
fn the_bundles_have_the_settings_and_only_their_own_secrets() {
    let site = Site::new();
    site.write(
        "redis.conf",
        "requirepass secret\nmaxclients 77\narakoon-engine sled-rows\nrename-command CONFIG \"\"",
    );
    site.write("elsewhere/login", "secret\r\n");
    let _node = site.start("");
    let options = "--password-file elsewhere/login --backup 127.0.0.4 --proxy 127.0.0.2,127.0.0.5";
    site.expect("AUTH secret; ACL SETUSER app on >other -@all (~app:* +config|set)", "+OK");
    for (users, remedy) in [("(app, default)", "default -config"), ("(app)", "app clearselectors")]
    {
        assert!(!init(&site, options));
        let output = site.read("output");
        assert!(output.contains(users) && output.contains("ACL SETUSER NAME -config"), "{output}");
        site.expect(&format!("AUTH secret; ACL SETUSER {remedy}"), "+OK");
    }
    assert!(init(&site, options), "{}", site.read("output"));
    let config = site.read("cluster.toml");
    assert!(
        config.contains("\nmaxclients = \"77\"\n") && config.contains("\nexpected_backups = 1\n")
    );
    assert_eq!(config.matches("\nengine = \"sled-rows\"").count(), 3);

    let node = "cluster.toml password.txt tls/ca-peer.crt tls/ca.crt tls/node-n2.crt tls/node-n2.key \
                tls/peer-n2.crt tls/peer-n2.key";
    for (host, names) in [(2, node), (4, "cluster.toml password.txt tls/ca.crt"), (5, "tls/ca.crt")]
    {
        let path = format!("bundles/127.0.0.{host}");
        assert_eq!(site.path(&path).metadata().unwrap().permissions().mode() & 0o777, 0o600);
        let text = site.read(&path);
        assert_eq!(text.contains("secret"), host != 5);
        assert!(!text.contains("elsewhere"));
        let bundle: serde_json::Value = serde_json::from_str(&text).unwrap();
        let files: Vec<_> = bundle["files"].as_object().unwrap().keys().cloned().collect();
        assert_eq!(files.join(" "), names);
    }
}
