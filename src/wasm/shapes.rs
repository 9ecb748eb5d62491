//! The structured values that cross the wasm boundary outside the hot path, such as reports and statistics.
//! serde-wasm-bindgen turns them into plain objects. Counts are `f64`, because it would reject a `u64` above 2^53.

use crate::persist::Report;
use serde::{Serialize, Serializer};
use wasm_bindgen::prelude::*;

/// Converts a value for JavaScript.
pub(super) fn to_js(shape: &impl Serialize) -> JsValue {
    // Only large integers and maps can fail, and these types have neither.
    serde_wasm_bindgen::to_value(shape).unwrap_or_default()
}

/// serde-wasm-bindgen caches field names in a table that compaction cannot move. This fills it before stored data is loaded,
/// or it would end up behind that data and divide the heap.
pub(super) fn cache_field_names() {
    to_js(&Recovered { cut: Some(Cut::default()), ..Recovered::default() });
    to_js(&Figures::default());
}

/// Bytes, which become a `Uint8Array`.
pub(super) struct Bytes<'a>(pub &'a [u8]);

impl Serialize for Bytes<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(self.0)
    }
}

/// One line of a configuration file.
#[derive(Serialize)]
pub(super) struct Directive<'a> {
    pub line: f64,
    pub name: &'a str,
    pub args: Vec<Bytes<'a>>,
}

/// Statistics: `Figures` of js/engine/door.ts.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Figures {
    pub keys: f64,
    pub commands: f64,
    pub sessions: f64,
    pub hits: f64,
    pub misses: f64,
    pub expired: f64,
    pub used_memory: f64,
}

/// One command of the effect stream.
#[derive(Serialize)]
pub(super) struct Effect<W> {
    pub db: f64,
    pub words: W,
}

/// The result of a recovery: `Recovered` of js/engine/recovered.ts.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Recovered {
    found: bool,
    keys: f64,
    snapshot_at: f64,
    effects: f64,
    bytes: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    cut: Option<Cut>,
    lost: Vec<String>,
}

#[derive(Default, Serialize)]
struct Cut {
    object: String,
    offset: f64,
    bytes: f64,
}

impl From<Report> for Recovered {
    fn from(report: Report) -> Self {
        let cut = report.cut.filter(|&(_, _, bytes)| bytes > 0);
        Recovered {
            found: report.found,
            keys: report.keys as f64,
            snapshot_at: report.snapshot_at as f64,
            effects: report.effects as f64,
            bytes: report.bytes as f64,
            cut: cut.map(|(object, offset, bytes)| Cut { object, offset: offset as f64, bytes: bytes as f64 }),
            lost: report.lost.iter().map(ToString::to_string).collect(),
        }
    }
}
