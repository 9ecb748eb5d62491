//! Generates the JavaScript bindings for a module, as `wasm-bindgen --target web` does.

use std::error::Error;

use wasm_bindgen_cli_support::Bindgen;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [module, directory, flags @ ..] = arguments.as_slice() else {
        return Err("usage: bindgen MODULE OUTPUT_DIRECTORY [FLAG...]".into());
    };
    let mut bindgen = Bindgen::new();
    bindgen.input_path(module).web(true)?.typescript(true).omit_default_module_path(false);
    for flag in flags {
        match flag.as_str() {
            "--remove-name-section" => bindgen.remove_name_section(true),
            "--remove-producers-section" => bindgen.remove_producers_section(true),
            "--keep-debug" => bindgen.keep_debug(true),
            _ => return Err(format!("unsupported flag {flag}: add it to scripts/bindgen/src/bindgen.rs").into()),
        };
    }
    Ok(bindgen.generate(directory)?)
}
