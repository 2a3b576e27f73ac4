//! Follows `docs/replace-redis.md` on one machine and without the package. `compat/deploy/packages` uses the bundles.

use super::*;

fn blocks<'a>(page: &'a str, language: &'a str) -> impl Iterator<Item = &'a str> {
    page.split("```").skip(1).step_by(2).filter_map(move |it| it.strip_prefix(language))
}

#[test]
fn the_page_leads_from_redis_to_three_nodes() {
    if ["redis-server", "redis-cli"].iter().any(|it| Command::new(it).arg("-v").output().is_err()) {
        return test_support::report_skipped("the page needs redis-server and redis-cli");
    }
    let (site, first) = (Site::new(), free_ports(9));
    let pages = [
        include_str!("../../docs/replace-redis.md"),
        include_str!("../../docs/reference/package.md"),
    ];
    let ports = format!("--port {first} --peer-port {} --http-port {}", first + 3, first + 6);
    let page =
        pages.concat().replace("6379", &site.port.to_string()).replace("/etc/redis/", "").replace(
            "10.0.0.1 10.0.0.2 10.0.0.3",
            &format!("{ports} --data-dir data 127.0.0.1 127.0.0.1 127.0.0.1"),
        );
    let others = ["n2", "n3"]
        .map(|name| format!("arakoon serve --config cluster.toml --node {name} &\n"))
        .concat();
    site.write("password.txt", "secret\n");
    site.write(
        "redis.conf",
        format!(
            "bind 127.0.0.1\nport {}\nrequirepass secret\nappendonly yes\ntimeout 300",
            site.port
        ),
    );
    let spawn = |line: &str| {
        let mut words = line.trim_end_matches(" &").split(' ');
        let name = words.next().filter(|it| *it != "arakoon").map_or_else(program, PathBuf::from);
        site.spawn(isolated_command(name).args(words).env("REDISCLI_AUTH", "secret"))
    };

    let mut servers = vec![site.await_line(spawn("redis-server redis.conf"), "Ready to accept")];
    site.expect("AUTH secret; SADD steps redis", ":");
    for (step, block) in blocks(&page, "sh\n").chain([others.as_str()]).enumerate() {
        for line in block.lines().filter(|line| !line.starts_with("export ")) {
            if line.ends_with('&') || line.contains("redis-server") {
                servers.push(site.await_line(spawn(line), "ready for clients"));
                continue;
            }
            assert!(spawn(line).succeeds(), "{line}: {}", site.read("output"));
            if line.contains("shutdown") {
                assert!(servers.remove(0).succeeds());
            }
        }
        site.expect(&format!("AUTH secret; SADD steps {step}"), ":");
        if step == 1 {
            // The other nodes must learn this although they start later.
            site.expect("AUTH secret; CONFIG SET slowlog-max-len 77", "+OK");
        }
    }
    eventually("three members are active", || {
        spawn("arakoon member list --config cluster.toml").succeeds();
        (site.read("output").matches(" active").count() == 3).then_some(())
    });
    for port in [first + 1, first + 2] {
        let line =
            format!("redis-cli --tls --cacert tls/ca.crt -p {port} config get slowlog-max-len");
        eventually(&line, || {
            (spawn(&line).succeeds() && site.read("output").contains("77")).then_some(())
        });
    }
    drop(servers.remove(0));
    site.expect("AUTH secret; SADD steps failover; SCARD steps", ":5");
    site.expect("AUTH secret; CONFIG GET slowlog-max-len timeout", r#""77", "timeout", "300""#);
    site.expect("AUTH secret; REPLICAOF NO ONE", "+OK");
    site.expect("SCARD steps", "-NOAUTH");
    assert!(!site.path("dump.rdb").exists());
}
