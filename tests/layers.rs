//! Checks the layering of the crate.
//!
//! `src/lib.rs` lists the top-level modules from the lowest layer to the highest, and each imports only those before it.
//! Inside the engine, neither imports nor calls may form a cycle. Command handlers do not know how a collection is stored.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The top-level modules in the order of `src/lib.rs`.
fn layers() -> Vec<String> {
    let lib = fs::read_to_string("src/lib.rs").expect("src/lib.rs");
    let layers: Vec<String> =
        lib.lines().filter_map(|line| line.strip_prefix("pub mod ")?.strip_suffix(';').map(str::to_owned)).collect();
    assert!(layers.len() > 5, "src/lib.rs lists its modules as `pub mod name;`");
    layers
}

/// Collects the path and the text of every Rust file in a directory, recursively.
fn sources(folder: &Path, found: &mut Vec<(String, String)>) {
    for entry in fs::read_dir(folder).expect("a module's directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let name = path.display().to_string().replace('\\', "/");
            found.push((name, fs::read_to_string(&path).expect("a source")));
        }
    }
}

#[test]
fn no_module_imports_a_higher_layer() {
    let layers = layers();
    for (at, layer) in layers.iter().enumerate() {
        let mut files = Vec::new();
        sources(&Path::new("src").join(layer), &mut files);
        assert!(!files.is_empty(), "{layer} is empty");
        for (name, text) in files {
            // Tests may import higher layers, because they act as the module's callers.
            if name.contains("tests") {
                continue;
            }
            for (number, line) in text.lines().enumerate() {
                let line = line.trim_start();
                if line.starts_with("//") {
                    continue;
                }
                for higher in &layers[at + 1..] {
                    let imports =
                        line.contains(&format!("crate::{higher}::")) || line.contains(&format!("crate::{higher};"));
                    assert!(!imports, "{name}:{}: {layer} imports {higher}, which is a higher layer", number + 1);
                }
            }
        }
    }
}

#[test]
fn only_the_wasm_module_depends_on_the_target() {
    for layer in layers().iter().filter(|layer| *layer != "wasm") {
        let mut files = Vec::new();
        sources(&Path::new("src").join(layer), &mut files);
        for (name, text) in files {
            // Each SIMD instruction in vector.rs has a portable equivalent beside it.
            let uses_simd = text.contains("target_feature") && !name.ends_with("vector.rs");
            assert!(
                !text.contains("target_arch") && !uses_simd,
                "{name}: native tests must cover the code that runs in wasm"
            );
        }
    }
}

/// The folders of the engine whose modules are checked one by one. Any other folder counts as one module.
const AREAS: [&str; 9] =
    ["admin", "clients", "command", "expiry", "features", "host", "memory", "residency", "storage"];

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// A file's text without comments and tests, on one line.
fn code_of(text: &str) -> String {
    let code: String = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    code.split("#[cfg(test)]mod tests {").next().unwrap_or_default().to_owned()
}

/// The names that follow a path such as `crate::engine::`, alone or in a list.
fn names_after<'a>(code: &'a str, prefix: &str) -> Vec<&'a str> {
    let mut names = Vec::new();
    for path in code.split(prefix).skip(1) {
        let list =
            path.strip_prefix('{').map_or(vec![path], |list| list.split(';').next().unwrap().split(',').collect());
        names.extend(list.iter().filter_map(|item| item.trim_start().split(|c| !is_word(c)).next()));
    }
    names
}

/// The module that a path below `src/engine` belongs to.
fn module_of(parts: &[&str]) -> String {
    let depth = if AREAS.contains(&parts[0]) { 2 } else { 1 };
    parts[..depth.min(parts.len())].join("/")
}

/// The module of each name that a `mod.rs` declares or re-exports. `area` is the path of its folder.
fn owners_in(area: &[&str]) -> BTreeMap<String, String> {
    let file = Path::new("src/engine").join(area.join("/")).join("mod.rs");
    let text = fs::read_to_string(file).expect("a mod.rs");
    let mut owners = BTreeMap::new();
    for line in text.lines().map(|line| line.trim_start_matches("pub ").trim_start_matches("pub(super) ")) {
        if let Some(name) = line.strip_prefix("mod ").and_then(|rest| rest.strip_suffix(';')) {
            owners.insert(name.to_owned(), module_of(&[area, &[name]].concat()));
        } else if let Some((path, items)) = line.strip_prefix("use ").and_then(|path| path.rsplit_once("::")) {
            let parts: Vec<_> = area.iter().copied().chain(path.split("::")).collect();
            owners.extend(items.split(|c| !is_word(c)).map(|item| (item.to_owned(), module_of(&parts))));
        }
    }
    owners
}

/// The modules of the engine, each with the others that it imports. A re-exported item counts as its module.
fn engine_imports() -> BTreeMap<String, BTreeSet<String>> {
    let root = owners_in(&[]);
    let areas = AREAS.map(|area| (area, owners_in(&[area])));
    let mut files = Vec::new();
    sources(Path::new("src/engine"), &mut files);
    let mut imports: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (name, text) in files.iter().filter(|(name, _)| !name.contains("tests") && !name.contains("simulation")) {
        let path = name.trim_start_matches("src/engine/").trim_end_matches(".rs");
        let parts: Vec<_> = path.split('/').filter(|part| *part != "mod").collect();
        let Some(folder) = parts.first() else { continue };
        let mut code = code_of(text).replace(&"super::".repeat(parts.len()), "crate::engine::");
        if parts.len() > 1 {
            code = code.replace(&"super::".repeat(parts.len() - 1), &format!("crate::engine::{folder}::"));
        }
        let of_root = names_after(&code, "crate::engine::").into_iter().filter(|name| !AREAS.contains(name));
        let mut used: Vec<_> = of_root.filter_map(|name| root.get(name)).collect();
        for (area, owners) in &areas {
            used.extend(
                names_after(&code, &format!("crate::engine::{area}::")).iter().filter_map(|name| owners.get(*name)),
            );
        }
        let module = module_of(&parts);
        imports.entry(module.clone()).or_default().extend(used.into_iter().filter(|used| **used != module).cloned());
    }
    imports
}

#[test]
fn the_modules_of_the_engine_import_each_other_without_cycles() {
    let imports = engine_imports();
    assert!(imports["command/dispatch"].contains("clients/session"), "imports of other areas are recognized");
    assert!(imports["memory/eviction"].contains("memory/rule"), "imports within an area are recognized");
    assert!(imports["command/retry"].contains("residency/shortage"), "re-exports are recognized");
    let graph = imports.iter().map(|(module, used)| (module.clone(), used.iter().map(String::as_str).collect()));
    assert_no_cycle(graph.collect(), "import");
}

#[test]
fn memory_uses_nothing_of_residency() {
    for (module, used) in engine_imports().iter().filter(|(module, _)| module.starts_with("memory")) {
        assert!(!used.iter().any(|used| used.starts_with("residency")), "{module} imports residency");
    }
}

/// A method that is defined elsewhere needs no import, so it would escape the checks of imports and calls.
#[test]
fn a_state_type_owns_its_methods() {
    let mut files = Vec::new();
    sources(Path::new("src/engine"), &mut files);
    for state in ["Memory", "WorkingSet"] {
        let header = format!("impl {state} {{");
        let names: Vec<_> = files.iter().filter(|(_, text)| text.contains(&header)).map(|(name, _)| name).collect();
        assert!(!names.is_empty(), "the methods of {state} are recognized");
        for name in names {
            assert!(name.starts_with("src/engine/memory/"), "{name}: methods of {state} belong in engine/memory");
        }
    }
}

#[test]
fn the_state_of_paging_is_private() {
    let text = fs::read_to_string("src/keyspace/pages/mod.rs").expect("src/keyspace/pages/mod.rs");
    let (_, rest) = text.split_once("struct Paging {").expect("the definition of Paging");
    let (fields, _) = rest.split_once("\n}").expect("the end of Paging");
    let public = fields.lines().find(|line| line.trim_start().starts_with("pub"));
    assert_eq!(public, None, "callers must use a method of Keyspace");
}

/// The keyspace and the export cursors of the types decide how a key travels.
#[test]
fn a_migration_does_not_know_how_a_collection_is_stored() {
    let mut files = Vec::new();
    sources(Path::new("src/engine/cluster"), &mut files);
    for (name, text) in files.iter().filter(|(name, _)| !name.contains("tests")) {
        for word in ["has_parts", "have_parts", "part_bytes", ".root()", ".totals()", "visit_by_member"] {
            assert!(!code_of(text).contains(word), "{name} uses {word}");
        }
    }
}

/// A loaded segment still lacks its paged keys and stored values, so other code must use the entry points of residency.
#[test]
fn only_residency_loads_single_segments() {
    let mut files = Vec::new();
    sources(Path::new("src"), &mut files);
    files.retain(|(_, text)| code_of(text).contains(".load_segment("));
    assert!(!files.is_empty(), "calls are recognized");
    for (name, _) in files {
        assert!(name.starts_with("src/engine/residency/"), "{name} calls load_segment");
    }
}

#[test]
fn the_root_of_the_engine_names_every_area() {
    let root = fs::read_to_string("src/engine/mod.rs").expect("src/engine/mod.rs");
    let map: String = root.lines().filter(|line| line.starts_with("//! |")).collect();
    for entry in fs::read_dir("src/engine").expect("src/engine") {
        let name = entry.expect("an entry").file_name().to_string_lossy().into_owned();
        assert!(name == "mod.rs" || map.contains(&format!("`{name}`")), "src/engine/mod.rs omits {name}");
    }
}

#[test]
fn only_one_file_of_the_engine_evicts_keys() {
    let mut files = Vec::new();
    sources(Path::new("src"), &mut files);
    let evicts = |text: &str| [".evict_among(", ".evict_many(", ".evict_large("].iter().any(|call| text.contains(call));
    files.retain(|(name, text)| !name.starts_with("src/keyspace/") && evicts(text));
    assert_eq!(files.iter().map(|(name, _)| name).collect::<Vec<_>>(), ["src/engine/memory/eviction.rs"]);
}

/// The folders that use collections without knowing whether they are in parts.
const ABOVE_PARTS: [&str; 2] = ["src/commands", "src/engine/cluster"];

/// This file keeps its own buffer in the store of the parts. It handles no collection.
const BACKLOG: &str = "src/engine/cluster/backlog.rs";

/// The names through which code could tell, other than those with "part" or "unfold" in them.
const REVEALING_NAMES: [&str; 9] =
    ["IS_BUILT", "Root", "Splice", "Totals", "copy_members", "copy_spans", "excerpt", "totals", "trusts_ids"];

/// The first name in a line of code that concerns parts. A variable named `part` or `parts` does not.
fn name_of_parts(line: &str) -> Option<&str> {
    let path = ["::parts", "parts::", "mod parts", ".parts(", ".part("].into_iter().find(|path| line.contains(path));
    let is_revealing = |name: &&str| {
        let is_compound = name.contains('_') && name.split('_').any(|word| word == "part" || word == "parts");
        is_compound && *name != "sort_part"
            || name.starts_with("Part") && !name.starts_with("Partial")
            || name.contains("unfold")
            || REVEALING_NAMES.contains(name)
    };
    path.or_else(|| line.split(|c| !is_word(c)).find(is_revealing))
}

#[test]
fn callers_of_collections_do_not_know_about_parts() {
    for line in ["if set.has_parts() {", "use crate::structures::parts::Read;", "list.part_at(0)", "unfold(keys)"] {
        assert!(name_of_parts(line).is_some(), "{line} is recognized");
    }
    let mut files = Vec::new();
    ABOVE_PARTS.iter().for_each(|folder| sources(Path::new(folder), &mut files));
    for (name, text) in files.iter().filter(|(name, _)| !name.contains("tests") && name != BACKLOG) {
        for (number, line) in text.lines().enumerate().filter(|(_, line)| !line.trim_start().starts_with("//")) {
            if let Some(found) = name_of_parts(line) {
                panic!("{name}:{}: `{found}` belongs in the collection's type or in src/collections", number + 1);
            }
        }
    }
}

/// The modules directly inside a layer, each with the others that it or its submodules import by name.
fn imports_within(layer: &str) -> BTreeMap<String, BTreeSet<String>> {
    let mut files = Vec::new();
    sources(&Path::new("src").join(layer), &mut files);
    let prefix = format!("crate::{layer}::");
    let mut imports: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (name, text) in files.iter().filter(|(name, _)| !name.contains("test")) {
        let path: Vec<_> = name.trim_end_matches(".rs").split('/').skip(2).filter(|part| *part != "mod").collect();
        let Some(module) = path.first() else { continue };
        let code = code_of(text).replace(&"super::".repeat(path.len()), &prefix);
        let used = names_after(&code, &prefix).into_iter().filter(|used| used != module);
        imports.entry(module.to_string()).or_default().extend(used.map(str::to_owned));
    }
    imports
}

#[test]
fn command_families_and_collections_import_each_other_without_cycles() {
    for (layer, module, used) in [("commands", "geo", "sorted_sets"), ("collections", "list", "effect")] {
        let imports = imports_within(layer);
        assert!(imports[module].contains(used), "imports are recognized");
        let graph = imports.iter().map(|(module, used)| (module.clone(), used.iter().map(String::as_str).collect()));
        assert_no_cycle(graph.collect(), "import");
    }
}

/// Fails if a graph has a cycle. It maps each node to the nodes that it uses.
fn assert_no_cycle(mut graph: BTreeMap<String, BTreeSet<&str>>, kind: &str) {
    // Remove the nodes that use none of the remaining ones, or that none of them uses. Only cycles are left.
    while let Some((end, _)) = graph.iter().find(|(node, used)| {
        used.iter().all(|used| !graph.contains_key(*used)) || graph.values().all(|used| !used.contains(node.as_str()))
    }) {
        graph.remove(&end.clone());
    }
    assert!(graph.is_empty(), "{kind} cycle among {graph:#?}");
}

/// The calls that may go to a higher file: the calling file, the method, and the reason.
const UPWARD_CALLS: [(&str, &str, &str); 1] =
    [("src/engine/cluster/migrate.rs", "close", "closing a MIGRATE link deletes its keys in a temporary session")];

/// The methods of `Engine` that a file defines, and the names that it calls on an engine.
#[derive(Default)]
struct EngineUse {
    methods: Vec<String>,
    calls: BTreeSet<String>,
}

/// Reads a file that rustfmt has formatted. It relies on every engine being named `engine` or `self`.
fn engine_use(text: &str) -> EngineUse {
    let (mut found, mut code, mut header) = (EngineUse::default(), String::new(), "");
    for line in text.lines().take_while(|line| *line != "mod tests {") {
        if line.starts_with("impl") || line == "}" {
            header = line;
        }
        let trimmed = line.trim_start();
        if trimmed.starts_with("//") {
            continue;
        }
        if header == "impl Engine {" && line.len() - trimmed.len() == 4 {
            let name = trimmed.split_once("fn ").and_then(|(_, rest)| rest.split(|c| !is_word(c)).next());
            found.methods.extend(name.map(str::to_owned));
        }
        // Join the lines of a method chain.
        code += if trimmed.starts_with('.') { "" } else { " " };
        code += &match header.ends_with(" Engine {") {
            true => trimmed.replace("self", "engine").replace("Self::", "Engine::"),
            false => trimmed.to_owned(),
        };
    }
    for (prefix, next) in [("engine.", "("), ("Engine::", "")] {
        for rest in code.split(prefix).skip(1) {
            let (name, rest) = rest.split_at(rest.find(|c| !is_word(c)).unwrap_or(rest.len()));
            if rest.starts_with(next) {
                found.calls.insert(name.to_owned());
            }
        }
    }
    found
}

/// Reads every file in a directory, except for tests.
fn engine_uses(directory: &str) -> BTreeMap<String, EngineUse> {
    let mut files = Vec::new();
    sources(Path::new(directory), &mut files);
    files.retain(|(name, _)| !name.contains("tests") && !name.contains("simulation"));
    files.into_iter().map(|(name, text)| (name, engine_use(&text))).collect()
}

/// A method call needs no import, so the test of imports cannot see it. This test compares files rather than
/// directories, because a feature has files at several levels: every write calls `replication/followers.rs`, whereas
/// `replication/apply.rs` runs commands.
#[test]
fn the_files_of_the_engine_call_each_other_without_cycles() {
    let files = engine_uses("src/engine");
    let owners: BTreeMap<&str, &str> =
        files.iter().flat_map(|(name, file)| file.methods.iter().map(move |method| (&**method, &**name))).collect();
    for (name, method, _) in UPWARD_CALLS {
        assert!(files.get(name).is_some_and(|file| file.calls.contains(method)), "{name} no longer calls {method}");
    }
    let mut calls: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for (name, file) in &files {
        let is_checked = |method: &&String| !UPWARD_CALLS.iter().any(|call| call.0 == name && call.1 == *method);
        let used = file.calls.iter().filter(is_checked).filter_map(|method| owners.get(method.as_str()).copied());
        calls.insert(name.clone(), used.filter(|used| used != name).collect());
    }
    assert!(
        calls["src/engine/features/transactions.rs"].contains("src/engine/command/execute.rs"),
        "calls are recognized"
    );
    // Residency passes its own changes on, but takes no part in admitting or running a command.
    let above_residency = ["dispatch", "admission", "maxmemory", "reservation", "execute", "retry", "buffers"];
    let upward = above_residency.map(|file| ("residency", format!("src/engine/command/{file}.rs")));
    for (area, higher) in upward.into_iter().chain([("memory", "src/engine/residency/".into())]) {
        for (name, used) in calls.iter().filter(|(name, _)| name.starts_with(&format!("src/engine/{area}/"))) {
            assert!(!used.iter().any(|used| used.starts_with(&higher)), "{name} calls {higher}, which lies above it");
        }
    }
    assert_no_cycle(calls, "call");
}
