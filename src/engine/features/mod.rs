//! The features for which a session holds state in the engine: [`transactions`] with their [`read_replies`], [`blocking`]
//! commands, [`pubsub`], [`tracking`] and [`wait`].

pub(super) mod blocking;
pub(super) mod pubsub;
pub(super) mod read_replies;
pub(super) mod tracking;
pub(super) mod transactions;
pub(super) mod wait;
