//! Configuration and diagnostics: [`config`], [`info`] with its [`history`], [`metrics`], [`monitor`], [`hot_keys`],
//! [`debug`] with its [`digest`], [`shutdown`], [`modules`] and the other [`server`] commands.

pub(super) mod config;
pub(super) mod debug;
pub(super) mod digest;
mod history;
pub(super) mod hot_keys;
pub(super) mod info;
pub(super) mod metrics;
pub(super) mod modules;
pub(super) mod monitor;
pub(super) mod server;
pub(super) mod shutdown;
