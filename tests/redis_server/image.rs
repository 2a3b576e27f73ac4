//! A standalone node in the container image, whose arguments replace the default command.

use super::*;

impl Site {
    /// Returns `serve` with these flags and variables, as the image runs it. The site is the volume.
    fn image_command(&self, flags: &str, variables: &[(&str, &str)]) -> Command {
        let mut command = isolated_command(program());
        command.args(format!("serve --port {} {flags}", self.port).split_whitespace());
        command.env("ARAKOON_IMAGE_DIR", self.path("single")).envs(variables.iter().copied());
        command
    }

    fn run_image(&self, flags: &str, variables: &[(&str, &str)]) -> Running {
        self.await_line(self.spawn(&mut self.image_command(flags, variables)), "ready for clients")
    }
}

#[test]
fn the_data_of_a_volume_is_found_whatever_the_arguments() {
    for (first, later) in [("--dir single", "--memory 1GiB"), ("--memory 1GiB", "--dir single")] {
        let site = Site::new();
        let node = site.run_image(first, &[]);
        site.expect("SET key tea", "+OK");
        node.stop();
        let _node = site.run_image(later, &[]);
        site.expect("GET key", "tea");
        assert_eq!(site.names("single").len() + site.names("arakoon-data").len(), 1);
    }
}

#[test]
fn a_volume_with_two_databases_is_refused_until_one_is_renamed() {
    let (site, flags) = (Site::new(), ["--dir single", "--memory 1GiB"]);
    for flags in flags {
        let _node = site.await_line(site.arakoon("serve", flags), "ready for clients");
        site.expect(&format!("SET key '{flags}'"), "+OK");
    }
    for flags in flags {
        let output = test_support::run(site.image_command(flags, &[]).current_dir(site.path("")));
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && text.contains("the volume has two databases"),
            "{text}"
        );
    }
    std::fs::rename(site.path("single"), site.path("unused")).expect("rename the directory");
    let _node = site.run_image("--dir single", &[]);
    site.expect("GET key", flags[1]);
}

#[test]
fn only_the_image_takes_the_password_from_the_environment() {
    let site = Site::new();
    let mut outside = isolated_command(program());
    outside.args(["serve", "--port", &site.port.to_string()]).env("ARAKOON_PASSWORD", "other");
    let node = site.await_line(site.spawn(&mut outside), "ready for clients");
    site.expect("SET key tea", "+OK");
    drop(node);
    site.write("secret", "second\n");
    for (flags, variable, password) in [
        ("", ("ARAKOON_PASSWORD", "first"), "first"),
        ("", ("ARAKOON_PASSWORD_FILE", "secret"), "second"),
        ("--pass third", ("ARAKOON_PASSWORD", "first"), "third"),
    ] {
        let _node = site.run_image(flags, &[variable]);
        site.expect("GET key", "-NOAUTH");
        site.expect(&format!("AUTH {password}; GET key"), "tea");
    }
}

#[test]
fn the_image_demands_a_password_until_one_is_stored_and_refuses_an_empty_one() {
    let site = Site::new();
    let (text, file) = ("ARAKOON_PASSWORD", "ARAKOON_PASSWORD_FILE");
    let refuses = |variables: &[(&str, &str)], cause: &str| {
        assert!(!site.spawn(&mut site.image_command("--bind 0.0.0.0", variables)).succeeds());
        assert!(site.read("output").contains(cause), "{}", site.read("output"));
    };
    refuses(&[], "the node needs a password");
    site.write("secret", "second\n");
    for (variables, password) in [
        (&[(text, "first"), (file, "")][..], "first"),
        (&[(text, ""), (file, "secret")], "second"),
        (&[], "second"),
    ] {
        for name in [text, file] {
            refuses(&[(name, "")], &format!("{name} is empty"));
        }
        let node = site.run_image("--bind 0.0.0.0", variables);
        site.expect("GET key", "-NOAUTH");
        site.expect(&format!("AUTH {password}; SET key tea"), "+OK");
        node.stop();
    }
}

#[test]
fn a_password_file_without_a_password_stops_the_start() {
    let site = Site::new();
    site.write("empty", "\n");
    for (file, cause) in [("empty", "is empty; write the password"), ("missing", "cannot be read")]
    {
        let mut command = site.image_command("", &[("ARAKOON_PASSWORD_FILE", file)]);
        assert!(!site.spawn(&mut command).succeeds());
        let output = site.read("output");
        assert!(output.contains("ARAKOON_PASSWORD_FILE") && output.contains(cause), "{output}");
    }
}
