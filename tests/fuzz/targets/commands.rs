//! Every command with edge-case arguments.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| cachelet_fuzz::commands::run(data));
