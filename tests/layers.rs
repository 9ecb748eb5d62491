//! The ladder: `src` lists its rooms lowest first, and a room imports only rooms listed before it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The rooms in the order of `src/lib.rs`.
fn rooms() -> Vec<String> {
    let lib = fs::read_to_string("src/lib.rs").expect("src/lib.rs");
    let rooms: Vec<String> =
        lib.lines().filter_map(|line| line.strip_prefix("pub mod ")?.strip_suffix(';').map(str::to_owned)).collect();
    assert!(rooms.len() > 5, "src/lib.rs lists its rooms as `pub mod name;`");
    rooms
}

fn sources(folder: &Path, found: &mut Vec<(String, String)>) {
    for entry in fs::read_dir(folder).expect("a room's folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|end| end == "rs") {
            found.push((path.display().to_string(), fs::read_to_string(&path).expect("a source")));
        }
    }
}

#[test]
fn no_room_imports_upward() {
    let rooms = rooms();
    for (at, room) in rooms.iter().enumerate() {
        let mut files = Vec::new();
        sources(&Path::new("src").join(room), &mut files);
        assert!(!files.is_empty(), "{room} is empty");
        for (name, text) in files {
            // A room's tests may look further up: they stand in for those who use it.
            if name.contains("tests") {
                continue;
            }
            for (number, line) in text.lines().enumerate() {
                let line = line.trim_start();
                if line.starts_with("//") {
                    continue;
                }
                for higher in &rooms[at + 1..] {
                    let reaches =
                        line.contains(&format!("crate::{higher}::")) || line.contains(&format!("crate::{higher};"));
                    assert!(!reaches, "{name}:{}: {room} imports {higher}, which stands above it", number + 1);
                }
            }
        }
    }
}

#[test]
fn only_the_wasm_room_knows_the_target() {
    for room in rooms().iter().filter(|room| *room != "wasm") {
        let mut files = Vec::new();
        sources(&Path::new("src").join(room), &mut files);
        for (name, text) in files {
            assert!(!text.contains("target_arch"), "{name}: native tests must prove what wasm runs");
        }
    }
}

/// The words of the paths in a file that start at the root of the engine. `depth` is the number of `super::` to get there.
fn engine_imports(text: &str, depth: usize) -> Vec<String> {
    let code: String = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let code = code.split("#[cfg(test)]mod tests {").next().unwrap_or_default();
    let code = code.replace(&"super::".repeat(depth), "crate::engine::");
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut names = Vec::new();
    for path in code.split("crate::engine::").skip(1) {
        let list =
            path.strip_prefix('{').map_or(vec![path], |list| list.split(';').next().unwrap().split(',').collect());
        names.extend(list.iter().filter_map(|item| item.trim_start().split(|c| !is_word(c)).next()).map(str::to_owned));
    }
    names
}

#[test]
fn the_modules_of_the_engine_import_each_other_without_cycles() {
    // The root re-exports items, and an import of one of them counts as an import of its module.
    let root = fs::read_to_string("src/engine/mod.rs").expect("src/engine/mod.rs");
    let mut owners = BTreeMap::new();
    for line in root.lines() {
        if let Some(module) = line.strip_prefix("mod ").and_then(|rest| rest.strip_suffix(';')) {
            owners.insert(module, module);
        } else if let Some((module, items)) =
            line.trim_start_matches("pub ").strip_prefix("use ").and_then(|path| path.split_once("::"))
        {
            owners.extend(items.split(|c: char| !c.is_alphanumeric() && c != '_').map(|item| (item, module)));
        }
    }
    let mut files = Vec::new();
    sources(Path::new("src/engine"), &mut files);
    let mut imports: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for (name, text) in files.iter().filter(|(name, _)| !name.contains("tests") && !name.contains("simulation")) {
        let path = Path::new(name).strip_prefix("src/engine").unwrap().with_extension("");
        let parts: Vec<_> = path.iter().map(|part| part.to_string_lossy()).filter(|part| part != "mod").collect();
        let Some(module) = parts.first() else { continue };
        let used = engine_imports(text, parts.len()).into_iter().filter_map(|item| owners.get(item.as_str()).copied());
        imports.entry(module.to_string()).or_default().extend(used.filter(|used| used != module));
    }
    assert!(imports["dispatch"].contains("session"), "imports are recognized");
    // Remove modules that import none of the remaining ones. Only a cycle, and whatever imports it, is left.
    while let Some(leaf) = imports.iter().find(|(_, used)| used.iter().all(|used| !imports.contains_key(*used))) {
        let leaf = leaf.0.clone();
        imports.remove(&leaf);
    }
    assert!(imports.is_empty(), "import cycle among {imports:#?}");
}
