//! Cargo's runner for the tests in `tests/wasm`: wasm-bindgen-test-runner, unchanged.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    Ok(wasm_bindgen_cli::wasm_bindgen_test_runner::run_cli_with_args(std::env::args_os())?)
}
