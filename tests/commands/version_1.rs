//! The reads that a node of cluster version 0 cannot apply.

use arakoon_state::keyspace::V1;

use crate::support::client::{Client, is_error};

#[test]
fn a_transaction_with_such_a_read_waits_for_the_upgrade() {
    for line in ["AK.CLOCK", "MEMORY USAGE key"] {
        for version in [0, V1] {
            let mut client = Client::new();
            client.node.set_version(version);
            assert!(!is_error(&client.run(line), ""), "{line} alone needs no version");
            client.run("MULTI");
            assert_eq!(is_error(&client.run(line), "TRYAGAIN"), version == 0, "{line}");
        }
    }
}
