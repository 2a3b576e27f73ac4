//! Logins while a node loads. Opening a pipe without a writer blocks the load.

use super::*;

impl Site {
    /// Sends commands on one connection to a loading node, and returns the last reply.
    fn ask_once(&self, commands: &str) -> String {
        let address = ("127.0.0.1", self.port);
        eventually("the port opens", || std::net::TcpStream::connect(address).ok());
        let commands: Vec<Vec<&str>> =
            commands.split(';').map(|it| it.split_whitespace().collect()).collect();
        text::of(self.connect().pipeline(&commands).unwrap().last().unwrap())
    }

    #[track_caller]
    fn expect_all(&self, cases: &[(&str, &str)]) {
        for (commands, part) in cases {
            let reply = self.ask_once(commands);
            assert!(reply.contains(part), "{commands}: {reply}");
        }
    }

    fn assert_status_shows_the_load(&self) {
        let line = format!("status --connect 127.0.0.1:{} -a secret", self.port);
        let output = isolated_command(program()).args(line.split(' ')).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains("recovering its data"), "{text}");
    }
}

#[test]
fn the_users_of_the_directives_log_in_during_a_load() {
    let site = Site::new();
    site.sh("mkfifo dump.rdb");
    let node = site.arakoon("redis-server", "--requirepass secret --user app on >a +get");
    site.expect_all(&[
        ("INFO", "-NOAUTH"),
        ("AUTH wrong", "-WRONGPASS"),
        ("AUTH wrong; INFO", "-NOAUTH"),
        ("AUTH secret", "+OK"),
        ("AUTH secret; INFO persistence", "loading:1"),
        ("AUTH secret; DEL a b c d e f g h i j k; PING", "-LOADING"),
        ("AUTH app a; INFO", "-NOPERM"),
    ]);
    site.assert_status_shows_the_load();
    drop(node);
    let _node = site.arakoon("redis-server", "--user default off nopass +@all");
    site.expect_all(&[("INFO", "-NOAUTH"), ("AUTH default any", "-WRONGPASS")]);
}

#[test]
fn stored_users_log_in_during_a_load() {
    let site = Site::new();
    let config = format!(
        "[cluster]\nid='c'\n[[node]]\nname='a'\nclient='127.0.0.1:{}'\npeer='127.0.0.1:{}'\ndir='a'",
        site.port,
        free_ports(1)
    );
    site.write("cluster.toml", config);
    let serve = || {
        site.spawn(
            isolated_command(program()).args("serve --config cluster.toml --node a".split(' ')),
        )
    };
    let node = site.await_line(serve(), "ready for clients");
    site.expect("ACL SETUSER app on >a +get; ACL SETUSER gone off >g +@all", "+OK");
    site.expect("CONFIG SET requirepass old; CONFIG SET requirepass secret", "+OK");
    drop(node);
    site.sh("rm a/log/store.trust; mkfifo a/log/store.trust");
    let node = serve();
    site.expect_all(&[
        ("INFO", "-LOADING"),
        ("AUTH old", "-LOADING"),
        ("AUTH gone g; INFO", "-LOADING"),
        ("AUTH app a; INFO", "-NOPERM"),
        ("AUTH secret; INFO persistence", "loading:1"),
    ]);
    site.assert_status_shows_the_load();
    drop(node);
    // An earlier release records a change of users only in this file.
    site.write("a/has-users", "1000\n");
    let _node = serve();
    site.expect_all(&[("AUTH secret", "-LOADING"), ("INFO", "-LOADING")]);
}
