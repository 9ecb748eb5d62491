//! Writes the data to the store, and reads it at startup. `crate::persist` has the format.
//!
//! [`effects`] feeds the log and the replicas, [`persistence`] has SAVE and the host's calls, and [`loading`] runs recoveries
//! and imports. [`quota`] handles a full browser store, [`backup`] serves exports, and [`shared`] lets engines share a log.

pub(super) mod backup;
pub(super) mod effects;
pub(super) mod loading;
pub(super) mod persistence;
pub(super) mod quota;
pub(super) mod shared;
