//! A real S3-compatible server on loopback.

use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;
use test_support::{eventually, free_ports, report_skipped, run};

pub const KEY_ID: &str = "tester";
pub const SECRET: &str = "store-sesame";

/// A MinIO server with the empty bucket `bucket`. It is killed on drop.
pub struct Minio {
    program: PathBuf,
    dir: TempDir,
    pub address: String,
    process: Option<Child>,
}

impl Minio {
    /// Returns a server that does not run yet, or reports that the test is skipped.
    pub fn stopped() -> Option<Minio> {
        let Some(program) = std::env::var_os("ARAKOON_MINIO").filter(|it| !it.is_empty()) else {
            report_skipped("ARAKOON_MINIO does not name a MinIO server; see .ci/find-server");
            return None;
        };
        let dir = tempfile::tempdir().expect("a directory");
        for name in ["data/bucket", "certs"] {
            std::fs::create_dir_all(dir.path().join(name)).expect("create the directory");
        }
        let address = format!("127.0.0.1:{}", free_ports(1));
        Some(Minio { program: program.into(), dir, address, process: None })
    }

    pub fn started() -> Option<Minio> {
        let mut minio = Minio::stopped()?;
        minio.start();
        Some(minio)
    }

    /// Returns the path of a file with which the server uses TLS.
    pub fn tls_file(&self, name: &str) -> PathBuf {
        self.dir.path().join("certs").join(name)
    }

    /// Starts the server, and waits until it replies. It may still reply that it is starting.
    pub fn start(&mut self) {
        let log = File::create(self.dir.path().join("log")).expect("create the log");
        let mut command = Command::new(&self.program);
        command
            .args(["server", "--quiet", "--certs-dir", "certs", "--address", &self.address, "data"])
            .current_dir(self.dir.path())
            .env_clear()
            .env("HOME", self.dir.path())
            .envs([("MINIO_ROOT_USER", KEY_ID), ("MINIO_ROOT_PASSWORD", SECRET)])
            // The server must not look for updates on the internet.
            .envs([("MINIO_UPDATE", "off"), ("MINIO_BROWSER", "off")])
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("a descriptor"))
            .stderr(log);
        self.process = Some(command.spawn().expect("start MinIO"));
        eventually("MinIO replies", || {
            let (mut stream, mut reply) = (TcpStream::connect(&self.address).ok()?, [0; 12]);
            stream.write_all(b"GET /minio/health/cluster HTTP/1.0\r\n\r\n").ok()?;
            stream.read_exact(&mut reply).ok().filter(|()| !reply.ends_with(b"503"))
        });
    }

    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            // Neither call fails for a child of this process, and `drop` must not panic.
            let _ = (process.kill(), process.wait());
        }
    }

    /// Returns the names of the objects below a prefix. The server keeps each in a directory.
    pub fn objects(&self, prefix: &str) -> Vec<String> {
        let entries = std::fs::read_dir(self.path(prefix)).into_iter().flatten().flatten();
        let mut names: Vec<_> = entries.map(|it| it.file_name().display().to_string()).collect();
        names.sort();
        names
    }

    /// Stores a file as an object.
    pub fn upload(&self, file: &Path, key: &str) {
        let mut curl = Command::new("curl");
        curl.args([
            "-fsS",
            "--noproxy",
            "*",
            "--retry",
            "5",
            "--aws-sigv4",
            "aws:amz:us-east-1:s3",
        ])
        .args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "--user"])
        .args([format!("{KEY_ID}:{SECRET}"), format!("http://{}/bucket/{key}", self.address)]);
        let output = run(curl.arg("-T").arg(file));
        assert!(output.status.success(), "{output:?}");
    }

    /// Removes an object behind the server's back.
    pub fn lose(&self, key: &str) {
        std::fs::remove_dir_all(self.path(key)).expect("remove the object");
    }

    fn path(&self, key: &str) -> PathBuf {
        self.dir.path().join("data/bucket").join(key)
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            eprintln!(
                "{}",
                std::fs::read_to_string(self.dir.path().join("log")).unwrap_or_default()
            );
        }
    }
}
