//! Replicas, cluster nodes and sentinels whose messages are corrupted.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| cachelet_fuzz::groups::run(data));
