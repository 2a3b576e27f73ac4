//! A network between a proxy and a single node, whose connections can be far, slow or silent.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use test_support::{Cluster, Proxy};

#[derive(Default)]
pub struct Network {
    address: String,
    /// The delay in each direction.
    pub delay_ms: AtomicU64,
    /// The time that each connection needs for a byte, in each direction.
    pub us_per_byte: AtomicU64,
    /// Whether all connections are silent, also new ones.
    pub is_cut: AtomicBool,
    pub carried_bytes: AtomicU64,
    flows: Mutex<Vec<Arc<Flow>>>,
}

/// One connection. While it is silent it keeps what it gets, and delivers that later even if its sender has
/// reset it, as a tunnel can.
#[derive(Default)]
pub struct Flow {
    /// Its address as the node sees it.
    address: String,
    pub is_silent: AtomicBool,
    pub is_closed_by_proxy: AtomicBool,
    /// Whether it has delivered all that the proxy has sent.
    pub has_ended: AtomicBool,
}

impl Network {
    /// Starts a node with these settings of its cluster, and a network that leads to it.
    pub fn with_node(settings: &str) -> (Cluster, Arc<Network>) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("listen");
        let address = listener.local_addr().expect("bound").to_string();
        let mut cluster = Cluster::stopped(1, settings);
        cluster.set_node_settings(&format!("advertise = '{address}'\nio_threads = 1"));
        cluster.start_all();
        cluster.wait_until_healthy();
        let network = Arc::new(Network { address, ..Network::default() });
        let (shared, node) = (network.clone(), cluster.address(0).to_owned());
        spawn(move || listener.incoming().flatten().for_each(|it| drop(shared.join(it, &node))));
        (cluster, network)
    }

    pub fn start_proxy(&self, options: &[&str]) -> Proxy {
        Proxy::start_with(&[&["--connect", &self.address, "--threads", "1"], options].concat())
    }

    /// Returns the connection that CLIENT LIST shows with this address.
    pub fn flow(&self, address: &str) -> Arc<Flow> {
        let flows = self.flows.lock().expect("no thread panics");
        flows.iter().rfind(|it| it.address == address).expect("the flow exists").clone()
    }

    fn join(self: &Arc<Self>, near: TcpStream, node: &str) -> std::io::Result<()> {
        let far = TcpStream::connect(node)?;
        near.set_nodelay(true).and(far.set_nodelay(true))?;
        let flow = Arc::new(Flow { address: far.local_addr()?.to_string(), ..Flow::default() });
        self.flows.lock().expect("no thread panics").push(flow.clone());
        self.carry(far.try_clone()?, near.try_clone()?, flow.clone(), false);
        self.carry(near, far, flow, true);
        Ok(())
    }

    fn carry(self: &Arc<Self>, mut from: TcpStream, mut to: TcpStream, flow: Arc<Flow>, up: bool) {
        let (sender, chunks) = mpsc::channel();
        let (network, reading) = (self.clone(), flow.clone());
        spawn(move || {
            let mut buffer = [0; 4 << 10];
            while let Ok(count @ 1..) = from.read(&mut buffer) {
                let _ = sender.send((Instant::now(), buffer[..count].to_vec()));
                sleep(Duration::from_micros(network.us_per_byte.load(Relaxed) * count as u64));
            }
            reading.is_closed_by_proxy.fetch_or(up, Relaxed);
        });
        let network = self.clone();
        spawn(move || {
            let await_sound = || {
                while flow.is_silent.load(Relaxed) || network.is_cut.load(Relaxed) {
                    sleep(Duration::from_millis(2));
                }
            };
            for (arrived, chunk) in chunks {
                let delay = Duration::from_millis(network.delay_ms.load(Relaxed));
                sleep(delay.saturating_sub(arrived.elapsed()));
                await_sound();
                let _ = to.write_all(&chunk);
                network.carried_bytes.fetch_add(chunk.len() as u64, Relaxed);
            }
            await_sound();
            let _ = to.shutdown(Shutdown::Write);
            flow.has_ended.fetch_or(up, Relaxed);
        });
    }
}
