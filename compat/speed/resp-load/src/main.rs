//! A load generator that repeats any pipeline, from closed-loop clients on one thread.
//!
//! The pipeline comes on stdin, in RESP. Each `__rand_int__` in it becomes a new random number
//! below KEYS whenever it is sent. An error or a null among the replies ends the run, so a read
//! must find its key. With `waitaof`, `WAITAOF 1 1 0` is sent together with each pipeline, and its
//! reply must confirm the master's disk and a replica's. Neither `redis-benchmark` nor
//! `arakoon bench` can send such a pipeline.
//!
//! The output is one line of JSON. Its longest gap between two completed pipelines shows a stall.

use std::cell::Cell;
use std::io::Read;
use std::process::ExitCode;
use std::rc::Rc;
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::{JoinSet, LocalSet};

const USAGE: &str = "usage: resp-load ADDRESS CLIENTS KEYS SECONDS plain|waitaof < PIPELINE";
const PLACEHOLDER: &[u8] = b"__rand_int__";
const WAITAOF: &[u8] = b"*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n";
const ON_TWO_DISKS: [&[u8]; 2] = [b"*2\r\n:1\r\n:1\r\n", b"*2\r\n:1\r\n:2\r\n"];
/// How long the last replies may take after the end of the measurement.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);

type Failure = Box<dyn std::error::Error>;

/// What the clients of one run share.
struct Run {
    pipeline: Vec<u8>,
    commands: usize,
    placeholder_offsets: Vec<usize>,
    keys: u64,
    has_waitaof: bool,
    end: Instant,
    completed_pipelines: Cell<u64>,
    last_completion: Cell<Instant>,
    longest_gap: Cell<Duration>,
}

/// Returns the length of the first RESP2 value, or `None` if it is incomplete.
fn value_length(bytes: &[u8]) -> Result<Option<usize>, Failure> {
    let (mut length, mut missing_values) = (0, 1);
    while missing_values > 0 {
        let rest = bytes.get(length..).unwrap_or_default();
        let Some(end) = rest.iter().position(|byte| *byte == b'\n') else { return Ok(None) };
        let line = rest[..end].trim_ascii_end();
        let size = || str::from_utf8(&line[1..]).ok()?.parse::<usize>().ok();
        let unexpected = || format!("unexpected reply: {}", line.escape_ascii());
        match line.first() {
            Some(b'+' | b':') => {}
            Some(b'$') => length += size().ok_or_else(unexpected)? + 2,
            Some(b'*') => missing_values += size().ok_or_else(unexpected)?,
            _ => return Err(unexpected().into()),
        }
        length += end + 1;
        missing_values -= 1;
    }
    Ok((length <= bytes.len()).then_some(length))
}

fn count_commands(mut pipeline: &[u8]) -> Result<usize, Failure> {
    let mut commands = 0;
    while commands == 0 || !pipeline.is_empty() {
        let length = value_length(pipeline).ok().flatten();
        pipeline = &pipeline[length.ok_or("stdin must hold whole commands in RESP")?..];
        commands += 1;
    }
    Ok(commands)
}

/// Reads this many replies into `input`, and returns the offset of the last one.
async fn read_replies(
    stream: &mut TcpStream,
    input: &mut Vec<u8>,
    mut replies: usize,
) -> Result<usize, Failure> {
    input.clear();
    let (mut last, mut next) = (0, 0);
    while replies > 0 {
        if let Some(length) = value_length(&input[next..])? {
            (last, next) = (next, next + length);
            replies -= 1;
        } else if stream.read_buf(input).await? == 0 {
            return Err("the server closed the connection".into());
        }
    }
    Ok(last)
}

async fn run_client(mut stream: TcpStream, run: Rc<Run>) -> Result<(), Failure> {
    let (mut output, mut input) = (run.pipeline.clone(), Vec::with_capacity(64 << 10));
    while run.last_completion.get() < run.end {
        for offset in &run.placeholder_offsets {
            let mut number = fastrand::u64(..run.keys);
            for digit in output[*offset..][..PLACEHOLDER.len()].iter_mut().rev() {
                *digit = b'0' + (number % 10) as u8;
                number /= 10;
            }
        }
        stream.write_all(&output).await?;
        let last = read_replies(&mut stream, &mut input, run.commands).await?;
        if run.has_waitaof && !ON_TWO_DISKS.contains(&&input[last..]) {
            return Err(format!("WAITAOF replied {}", input[last..].escape_ascii()).into());
        }
        let now = Instant::now();
        run.longest_gap.set(run.longest_gap.get().max(now - run.last_completion.replace(now)));
        run.completed_pipelines.set(run.completed_pipelines.get() + 1);
    }
    Ok(())
}

/// Makes Redis ask its replicas for their offsets whenever no pipeline completes for a timer tick.
///
/// A replica answers that question before it syncs, so only a later question ends a `WAITAOF`. If
/// all clients wait at once, none comes, and they stall until the replica's report of each second.
/// A closed loop provokes that, and it would hide what Redis can do. A `WAIT` for more replicas
/// than exist asks the question, and times out after a millisecond.
async fn prompt_replicas(mut stream: TcpStream, run: Rc<Run>) -> Result<(), Failure> {
    loop {
        let before = run.completed_pipelines.get();
        tokio::time::sleep(Duration::from_millis(1)).await;
        if run.completed_pipelines.get() == before {
            stream.write_all(b"WAIT 3 1\r\n").await?;
            // The replies carry no information.
            let _ = stream.try_read(&mut [0; 1024]);
        }
    }
}

async fn connect(address: &str) -> Result<TcpStream, Failure> {
    let mut stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    stream.write_all(b"PING\r\n").await?;
    read_replies(&mut stream, &mut Vec::new(), 1).await?;
    Ok(stream)
}

async fn measure() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [address, clients, keys, seconds, mode] = &arguments[..] else { return Err(USAGE.into()) };
    let duration = Duration::try_from_secs_f64(seconds.parse()?)?;
    let (clients @ 1_usize.., keys @ 1_u64.., "plain" | "waitaof") =
        (clients.parse()?, keys.parse()?, mode.as_str())
    else {
        return Err(USAGE.into());
    };
    let has_waitaof = mode == "waitaof";
    let mut pipeline = Vec::new();
    std::io::stdin().read_to_end(&mut pipeline)?;
    if has_waitaof {
        pipeline.extend(WAITAOF);
    }
    let commands = count_commands(&pipeline)?;
    let placeholder_offsets =
        (0..pipeline.len()).filter(|at| pipeline[*at..].starts_with(PLACEHOLDER)).collect();
    let mut streams = Vec::new();
    for _ in 0..clients {
        streams.push(connect(address).await?);
    }
    let prompter = if has_waitaof { Some(connect(address).await?) } else { None };

    let begin = Instant::now();
    let run = Rc::new(Run {
        pipeline,
        commands,
        placeholder_offsets,
        keys,
        has_waitaof,
        end: begin + duration,
        completed_pipelines: Cell::new(0),
        last_completion: Cell::new(begin),
        longest_gap: Cell::default(),
    });
    let mut tasks = JoinSet::new();
    for stream in streams {
        tasks.spawn_local(run_client(stream, run.clone()));
    }
    if let Some(stream) = prompter {
        tasks.spawn_local(prompt_replicas(stream, run.clone()));
    }
    // The prompter ends only by failing, so the tasks that succeed are the clients.
    for _ in 0..clients {
        let next = tokio::time::timeout_at((run.end + REPLY_TIMEOUT).into(), tasks.join_next());
        next.await.map_err(|_| "the server does not reply")?.expect("each client has a task")??;
    }
    println!(
        r#"{{"pipelines": {}, "seconds": {}, "longest_gap_seconds": {}}}"#,
        run.completed_pipelines.get(),
        (run.last_completion.get() - begin).as_secs_f64(),
        run.longest_gap.get().as_secs_f64(),
    );
    Ok(())
}

fn main() -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    match runtime.map_err(Failure::from).and_then(|it| LocalSet::new().block_on(&it, measure())) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("resp-load: {error}");
            ExitCode::FAILURE
        }
    }
}
