//! Matches a server against `NO_PROXY`, with the rules of Go's tools: an entry is `*`, a range of
//! addresses, or an address or a domain with an optional port.

use std::net::IpAddr;

use ureq::http::Uri;

/// Returns the entries of the environment's lists.
pub fn entries() -> Vec<String> {
    let lists = ["NO_PROXY", "no_proxy"].map(|name| std::env::var(name).unwrap_or_default());
    let entries = lists.iter().flat_map(|list| list.split([',', ' ']));
    entries.filter(|it| !it.is_empty()).map(str::to_ascii_lowercase).collect()
}

/// Returns whether `entry` covers the server of an HTTPS request.
pub fn matches(entry: &str, uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default().to_ascii_lowercase();
    if let Some((network, bits)) = entry.split_once('/') {
        return is_in_range(&host, network, bits) == Some(true);
    }
    let name = match entry.rsplit_once(':').filter(|_| address(entry).is_none()) {
        Some((name, port)) if port.parse() == Ok(uri.port_u16().unwrap_or(443)) => name,
        Some(_) => return false,
        None => entry,
    };
    match (address(name), address(&host)) {
        _ if name == "*" => true,
        (None, None) => match name.trim_start_matches('*') {
            parent if parent.starts_with('.') => host.ends_with(parent),
            domain => host == domain || host.ends_with(&format!(".{domain}")),
        },
        (listed, own) => listed == own,
    }
}

fn address(text: &str) -> Option<IpAddr> {
    text.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(text).parse().ok()
}

fn is_in_range(host: &str, network: &str, bits: &str) -> Option<bool> {
    let equal_bits = match (address(host)?, address(network)?) {
        (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        _ => return None,
    };
    Some(equal_bits >= bits.parse().ok()?)
}

#[test]
fn ranges_ports_and_domains_match() {
    for (server, covering, other) in [
        ("10.1.2.3:9000", "* 10.0.0.0/8 10.1.2.3 10.1.2.3:9000", "10.1.3.0/24 10.1.2.3:1 2.3 ::/0"),
        (
            "[fd00::1]",
            "fd00::/8 fd00:0::1 [fd00::1] [fd00::1]:443",
            "fe00::/8 [fd00::1]:1 0.0.0.0/0",
        ),
        ("S3.a.test", "a.test .a.test *.a.test s3.a.test:443", "3.a.test .s3.a.test a.test:1 a/8"),
    ] {
        let uri = format!("https://{server}/bucket").parse().expect("a URL");
        covering.split(' ').for_each(|entry| assert!(matches(entry, &uri), "{entry}"));
        other.split(' ').for_each(|entry| assert!(!matches(entry, &uri), "{entry}"));
    }
}
