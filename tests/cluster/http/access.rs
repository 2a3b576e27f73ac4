//! The HTTP port follows the node's users and TLS, except for the probes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use resp::Reply;
use test_support::{Access, Cluster, eventually};

use super::{exchange, stopped, wait_for};

const PROTECTED: [&str; 4] = ["/", "/page.js", "/status.json", "/metrics"];

/// Returns the status of a request with the Basic credentials `login`, unless that is empty.
fn status(cluster: &Cluster, access: &Access, login: &str, path: &str) -> Option<u16> {
    let header = match login {
        "" => String::new(),
        _ => format!("Authorization: Basic {}\r\n", STANDARD.encode(login)),
    };
    let request = format!("GET {path} HTTP/1.1\r\n{header}\r\n");
    exchange(&cluster.http_address(0), access, request.as_bytes()).map(|it| it.status)
}

fn set_user(cluster: &Cluster, rules: &str) {
    let command: Vec<&str> = ["ACL", "SETUSER"].into_iter().chain(rules.split(' ')).collect();
    eventually("the user is changed", || {
        (cluster.call(0, &command).ok()? == Reply::OK).then_some(())
    });
}

#[test]
fn the_page_and_the_metrics_need_a_user_that_may_run_info() {
    let mut cluster = stopped("[auth]\npassword = \"se:cret\"\n", &[""]);
    cluster.set_access(Access::default().with_login("default", "se:cret"));
    cluster.start_all();
    wait_for(&cluster, 0, "/readyz", 200, "");
    set_user(&cluster, "viewer on >look +info");
    set_user(&cluster, "app on >work +@all -info ~*");
    let plain = Access::default();
    for path in PROTECTED {
        for (login, expected) in [
            ("", 401),
            ("no colon", 401),
            ("viewer:wrong", 401),
            ("nobody:look", 401),
            ("app:work", 403),
            ("viewer:look", 200),
            (":se:cret", 200),
        ] {
            assert_eq!(status(&cluster, &plain, login, path), Some(expected), "{login} {path}");
        }
    }
    let log = cluster.redis_cli(0, &["acl", "log"]).replace('\n', " ");
    for entry in [
        "count 4 reason auth context toplevel object HTTP username viewer",
        "count 4 reason command context toplevel object info username app",
    ] {
        assert!(log.contains(entry), "{log}");
    }
    set_user(&cluster, "viewer off");
    assert_eq!(status(&cluster, &plain, "viewer:look", "/"), Some(401));
}

#[test]
fn only_the_probes_do_without_tls_and_a_certificate() {
    let settings = "[auth]\npassword = \"secret\"\n\
                    [tls]\nclients = \"require\"\nclient_certificates = \"required\"\n";
    let mut cluster = stopped(settings, &[""]);
    cluster.tls_init(&["--user", "viewer"]);
    let (plain, uncertified) = (Access::default(), cluster.tls_access());
    let [cert, key] = ["user-viewer.crt", "user-viewer.key"].map(|name| cluster.tls_file(name));
    let certified = uncertified.with_certificate(&cert, &key);
    cluster.set_access(certified.with_login("default", "secret"));
    cluster.start_all();
    for probe in ["/livez", "/readyz", "/master"] {
        wait_for(&cluster, 0, probe, 200, "");
    }
    assert_eq!(status(&cluster, &certified, "", "/livez"), Some(200));
    assert_eq!(status(&cluster, &certified, "", "/"), Some(401));
    set_user(&cluster, "viewer on +info");
    for path in PROTECTED {
        assert_eq!(status(&cluster, &plain, "default:secret", path), Some(403));
        assert_eq!(status(&cluster, &uncertified, "default:secret", path), None);
        assert_eq!(status(&cluster, &certified, "", path), Some(200));
    }

    let expiry = || {
        let request = b"GET /metrics HTTP/1.1\r\n\r\n";
        let metrics = exchange(&cluster.http_address(0), &certified, request)?.body;
        let prefix = "arakoon_certificate_expiry_timestamp_seconds{port=\"client\"} ";
        metrics.lines().find_map(|line| line.strip_prefix(prefix)?.parse::<f64>().ok())
    };
    let before = expiry().expect("the metric is served");
    cluster.tls_init(&["--renew", "--days", "100"]);
    eventually("the renewed certificate is in use", || expiry().filter(|now| *now < before));
}
