//! The Cachelet engine: a Redis-compatible database that runs inside the application that uses it.
//!
//! The engine is deterministic and does no I/O. The time and the random seed are arguments, and the engine asks its
//! host for storage, sockets and timers, so the same input always produces the same output.
//!
//! # The path of a request
//!
//! 1. [`resp`] parses the request from the client's bytes.
//! 2. [`engine`] runs the admission checks, such as authentication, ACLs and `maxmemory`, and calls the handler.
//! 3. The handler, declared with its command in [`mod@commands`], reads and changes the [`keyspace`], whose values are
//!    built from [`structures`]. It edits lists, sorted sets and streams through [`collections`].
//! 4. [`persist`] records the changes in the append-only log and in snapshots.
//!
//! # Layers
//!
//! The modules are declared below from the lowest layer to the highest. Each imports only from the modules before it,
//! which `tests/layers.rs` enforces. Only `wasm`, the boundary to JavaScript, depends on the compilation target.
//! `docs/architecture.md` describes every module and the design decisions.

// The docs are for contributors, so they are built with private items included.
#![allow(rustdoc::private_intra_doc_links)]
// A build without some command groups leaves their helpers unused. The full build still reports dead code.
#![cfg_attr(not(feature = "streams"), allow(dead_code))]

pub mod memory;
pub mod bytes;
pub mod resp;
pub mod structures;
pub mod keyspace;
pub mod rdb;
pub mod persist;
pub mod collections;
pub mod commands;
pub mod lua;
pub mod cluster;
pub mod sentinel;
pub mod engine;
pub mod catalog;
#[cfg(target_arch = "wasm32")]
pub mod wasm;
