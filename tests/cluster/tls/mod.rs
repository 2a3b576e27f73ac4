//! TLS for clients and between nodes, its files, and the limits before login.

mod clients;
