//! Loads Redis' data at the first start, and checks at every later one that Redis has not written since.
//!
//! The data is imported into a private node in a temporary directory. Renaming that directory completes the
//! load, so a node's directory never holds a part of the data. Redis' files are only read.

use std::fs::{self, File, TryLockError};
use std::io::Write;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::Receiver;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail, ensure};
use resp::Reply;
use rustix::process::{Pid, Signal, kill_process};

use super::Plan;
use crate::client::{ClientOptions, Cluster, Master, Origin, Password};
use crate::directory::data_directory;
use crate::import;
use crate::server::dumps::RedisFiles;
use crate::terminal::stop_signals;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long a start waits for the previous process, which outlives the connection of its SHUTDOWN.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the private node may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Returns once the node can start on its directory with all data.
pub fn prepare(plan: &Plan) -> anyhow::Result<()> {
    let files = &plan.mode.files;
    let node_dir = files.node_dir();
    if !files.is_append_only && !files.append_only_files()?.is_empty() {
        tracing::warn!(
            "the append-only files are neither loaded nor renewed, because appendonly is no"
        );
    }
    // An empty directory is what remains if its content is deleted to load Redis' files again.
    if node_dir.try_exists()? && node_dir.read_dir().map_or(true, |mut it| it.next().is_some()) {
        let _lock = retry(EXIT_TIMEOUT, || data_directory::lock(&node_dir))?;
        plan.mode.ports.check()?;
        return files.check_unchanged();
    }
    plan.mode.ports.check()?;
    files.check_no_other_node()?;
    let Some(source) = source(files)? else { return Ok(()) };
    let dir = File::open(&files.dir)?;
    // The lock protects the temporary directory. Some network file systems cannot lock a directory.
    if let Err(TryLockError::WouldBlock) = dir.try_lock() {
        tracing::info!("waiting for another process that loads data in {}", files.dir.display());
        dir.lock().and_then(|()| dir.unlock())?;
        return prepare(plan);
    }
    if files.is_append_only {
        retry(EXIT_TIMEOUT, || check_no_writer(files))?;
    }
    tracing::info!("loading {}; the ports open when that is complete", source.display());
    let temporary = node_dir.with_added_extension("loading");
    let content = load(plan, &source, &temporary).map_err(|error| {
        // The next start removes what is left.
        let _ = fs::remove_dir_all(&temporary);
        let error =
            format!("{error:#}").replace("with --dry-run", "with `arakoon import --dry-run`");
        anyhow!("cannot load {}: {error}. Nothing was changed", source.display())
    })?;
    dir.sync_all()?;
    tracing::info!("DB loaded from disk: {content}");
    Ok(())
}

fn retry<T>(longest: Duration, attempt: impl Fn() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let began = Instant::now();
    loop {
        match attempt() {
            Err(_) if began.elapsed() < longest => thread::sleep(POLL_INTERVAL),
            result => return result,
        }
    }
}

/// Fails if a process has an append-only file open for writing. The first save moves those files, so a Redis on
/// another port would lose its later writes. Processes of other users or containers may be invisible.
fn check_no_writer(files: &RedisFiles) -> anyhow::Result<()> {
    let names = files.append_only_files()?;
    let paths: Vec<PathBuf> =
        names.iter().filter_map(|name| files.dir.join(name).canonicalize().ok()).collect();
    let entries = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().flatten();
    // The permissions of a descriptor's link show how the file was opened.
    let writes = |link: fs::DirEntry| {
        fs::read_link(link.path()).is_ok_and(|it| paths.contains(&it))
            && link.metadata().is_ok_and(|it| it.permissions().mode() & 0o200 != 0)
    };
    for process in entries(PathBuf::from("/proc")) {
        if entries(process.path().join("fd")).any(writes) {
            bail!(
                "process {} still writes the append-only file in {}; stop Redis first, or start on a \
                 copy of that directory",
                process.file_name().display(),
                files.dir.display()
            );
        }
    }
    Ok(())
}

/// Returns the file that Redis would load.
fn source(files: &RedisFiles) -> anyhow::Result<Option<PathBuf>> {
    let dump = Some(files.dir.join(&files.dump)).filter(|it| it.symlink_metadata().is_ok());
    if !files.is_append_only {
        return Ok(dump);
    }
    let manifest = Path::new(&files.append_dir).join(format!("{}.manifest", files.append_file));
    let found = files.append_only_files()?;
    match [&manifest, &PathBuf::from(&files.append_file)].into_iter().find(|it| found.contains(it)) {
        Some(name) => Ok(Some(files.dir.join(name))),
        None if found.is_empty() => Ok(dump.inspect(|_| {
            tracing::warn!("there is no append-only file, so the RDB file is loaded, which Redis would overwrite");
        })),
        None => bail!("{} is missing; restore it, or move its directory away", files.dir.join(&manifest).display()),
    }
}

fn load(plan: &Plan, source: &Path, temporary: &Path) -> anyhow::Result<String> {
    let (files, signals) = (&plan.mode.files, stop_signals::watch()?);
    let originals = files.fingerprints()?;
    if temporary.exists() {
        // The private node of a killed start may still be exiting.
        retry(EXIT_TIMEOUT, || data_directory::lock(temporary))?;
        fs::remove_dir_all(temporary)?;
    }
    fs::create_dir(temporary).with_context(|| format!("cannot create {}", temporary.display()))?;
    // The append-only file of Redis 6 is empty until the first write.
    let content = match source.ends_with(&files.append_file) && source.metadata()?.len() == 0 {
        true => "0 keys".to_owned(),
        false => import(plan, source, temporary, &signals)?,
    };
    ensure!(files.fingerprints()? == originals, "it has changed meanwhile; stop Redis first");
    RedisFiles::record_originals(temporary, originals)?;
    ensure!(signals.try_recv().is_err(), "a signal has ended the load");
    fs::rename(temporary, files.node_dir())?;
    Ok(content)
}

fn import(
    plan: &Plan,
    source: &Path,
    dir: &Path,
    signals: &Receiver<()>,
) -> anyhow::Result<String> {
    let (mut node, cluster) = PrivateNode::start(dir, plan.options.node().engine.name())?;
    let may_be_truncated = plan.loads_truncated && !source.ends_with(&plan.mode.files.dump);
    let (source, databases) = (source.to_owned(), plan.mode.stored["databases"].clone());
    let importer = thread::Builder::new().name("import".into()).spawn(move || {
        let mut master = retry(START_TIMEOUT, || Master::connect(&cluster))?;
        if let Reply::Error(text) = master.call(&["CONFIG", "SET", "databases", &databases])? {
            bail!("{text}");
        }
        import::file::load_all(master, &source, may_be_truncated)
    })?;
    while !importer.is_finished() {
        ensure!(signals.recv_timeout(POLL_INTERVAL).is_err(), "a signal has ended the load");
        if let Some(status) = node.0.try_wait()? {
            bail!("the process that stores the data has ended ({status})");
        }
    }
    let content = importer.join().map_err(|_| anyhow!("the import has panicked"))??;
    kill_process(Pid::from_child(&node.0), Signal::TERM)?;
    let status = node.0.wait()?;
    ensure!(status.success(), "the process that stores the data has failed ({status})");
    Ok(content)
}

/// A node on a loopback port, with a random password. It ends with this value or this process.
struct PrivateNode(Child);

impl PrivateNode {
    fn start(dir: &Path, engine: &str) -> anyhow::Result<(PrivateNode, Cluster)> {
        let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
        let mut random = [0; 16];
        getrandom::fill(&mut random)
            .map_err(|error| anyhow!("cannot create a password: {error}"))?;
        let password = format!("{:x}", u128::from_le_bytes(random));
        let mut command = Command::new(std::env::current_exe()?);
        command.arg0("arakoon").args(["serve", "--log", "error", "--no-redis-cluster"]);
        command.args(["--engine", engine, "--port", &address.port().to_string(), "--dir"]).arg(dir);
        command.args([
            "--pass-file",
            "/dev/stdin",
            "--exit-with-parent",
            &std::process::id().to_string(),
        ]);
        for (name, _) in std::env::vars_os() {
            if name == "NOTIFY_SOCKET" || name.as_encoded_bytes().starts_with(b"ARAKOON_") {
                command.env_remove(name);
            }
        }
        let mut node =
            PrivateNode(command.stdin(Stdio::piped()).spawn().context("cannot start a process")?);
        node.0.stdin.take().expect("it is a pipe").write_all(password.as_bytes())?;
        let client =
            ClientOptions { password: Some(Password::new(password)), ..Default::default() };
        Ok((node, Cluster::of_servers(&[address.to_string()], &client, Origin::Option("--port"))?))
    }
}

impl Drop for PrivateNode {
    fn drop(&mut self) {
        // This fails only if the process has ended already.
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}
