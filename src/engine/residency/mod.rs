//! Brings data into memory, and moves it out. Any key may be in an unloaded *chunk* of the snapshot or in a *page*, and its
//! value may be *stored* on its own. A large list or stream reads its *parts* itself, while a command runs. `Keyspace::find` sees only what has been loaded, and there are three ways to load:
//!
//! | For | Entry point |
//! | --- | --- |
//! | A command's declared keys | [`for_command`], which `command/execute.rs` calls before every handler |
//! | Any other key | [`for_key`] |
//! | A walk over many keys | [`for_walk`] |
//!
//! | Work | Modules |
//! | --- | --- |
//! | The steps of loading | [`on_demand`] for chunks, [`key_loading`] for pages, [`value_loading`] for values |
//! | Moving data out | [`offload`] for values, [`paging`] for keys, [`folding`] for parts. [`oversized`] values stay, as does the working set of `memory` |
//! | Finding memory | [`shortage`], which unloads before it has `memory` evict or compact |
//! | Limits of the store | [`storage_eviction`], [`full_store`], [`store_space`] |
//! | Upkeep | [`stored_values`], [`page_upkeep`], [`value_sweep`] |
//!
//! `memory` lies below this module, and `command` above it. `tests/layers.rs` holds both boundaries.

mod folding;
mod for_command;
mod for_key;
mod for_walk;
mod full_store;
mod key_loading;
mod offload;
mod on_demand;
mod oversized;
mod page_upkeep;
mod paging;
mod shortage;
mod state;
mod storage_eviction;
mod store_space;
mod stored_values;
mod value_loading;
mod value_sweep;

pub(super) use for_command::NotLoaded;
pub(super) use for_key::KeyUse;
pub(super) use offload::{Goal, Search};
pub(super) use oversized::refusal;
pub(super) use paging::TAG_FULL;
pub(super) use shortage::Eviction;
pub use state::Residency;
pub(super) use store_space::{MIN_RESERVE, RESERVE};
pub(super) use stored_values::delete_released;
