//! Brings data into memory, and moves it out.

mod full_store;
mod key_loading;
mod offload;
mod on_demand;
mod oversized;
mod page_upkeep;
mod paging;
mod shortage;
mod storage_eviction;
mod stored_values;
mod value_loading;
mod value_sweep;
mod working_set;

pub(super) use offload::{Goal, Search};
pub(super) use oversized::refusal;
pub(super) use paging::TAG_FULL;
pub(super) use shortage::Eviction;
pub(super) use stored_values::delete_released;
pub(super) use value_loading::read_value;
pub(super) use value_sweep::SWEEP_INTERVAL_MS;
pub(super) use working_set::WorkingSet;
