//! Tests of JSON documents: editing, rollback, incremental parsing and printing, and injected allocation failures.

use super::path::Path;
use super::*;
use crate::bytes::Rng;
use std::cell::Cell;

thread_local! {
    /// How many more allocations succeed.
    static ALLOCATIONS: Cell<usize> = const { Cell::new(usize::MAX) };
}

pub(super) fn count_allocation() -> Result<()> {
    ALLOCATIONS.set(ALLOCATIONS.get().checked_sub(1).ok_or(Error::NoMemory)?);
    Ok(())
}

fn with_allocations<R>(count: usize, work: impl FnOnce() -> R) -> R {
    ALLOCATIONS.set(count);
    let result = work();
    ALLOCATIONS.set(usize::MAX);
    result
}

fn node(text: &str) -> Node {
    parse(text.as_bytes(), 7).unwrap()
}

/// Checks the stored size and every object's index, and returns the document's text.
fn checked(document: &Document) -> String {
    fn check_names(node: &Node) {
        for position in 0..node.child_count() {
            if let Some(object) = node.as_object() {
                assert_eq!(object.find(object.name(position)), Some(position));
            }
            check_names(node.child(position));
        }
    }
    check_names(document.root());
    let text = format!("{:?}", document.root());
    assert_eq!(document.size(), document.root().measure().0);
    assert_eq!(document.size().text, text.len());
    text
}

/// An object with the members `m0`, `m1` and so on.
fn wide(count: usize) -> String {
    format!("{{{}}}", (0..count).map(|at| format!("\"m{at}\":{at}")).collect::<Vec<_>>().join(","))
}

/// A document with every kind of value, and with a name and strings that span several pieces.
fn sample() -> String {
    let long = "aé€😀\\n\\\"\\u0001".repeat(3000);
    let scalars = "null,true,false,-1,18446744073709551615,0.1,1e16,\"\",\"short\",[],{}";
    format!("{{\"{long}\":[{scalars},[[\"{long}\"]]],\"\":{},\"last\":\"{long}\"}}", wide(200))
}

#[test]
fn a_change_that_runs_out_of_memory_at_any_point_is_undone() {
    let text = format!("{{\"list\":[1,2],\"text\":\"abc\",\"small\":{},\"large\":{}}}", wide(64), wide(96));
    let members = r#"{"m3":null,"new":{"a":"a long string"},"newer":[1],"m63":null,"m0":{"b":2},"newest":1}"#;
    let patch = format!("{{\"small\":{members},\"large\":{members},\"list\":null}}");
    for allocations in 0.. {
        let mut document = Document::new(node(&text)).unwrap();
        let (mut patch, values) = (node(&patch), node("[\"a long string\",{\"a\":1}]"));
        let mut editor = Editor::new(&mut document, Journal::default(), 7);
        let result = with_allocations(allocations, || {
            editor.insert(&[0], 1, values)?;
            editor.append(&[1], b"\"def\nghi")?;
            editor.append(&[1], &[b'\n'; 40_000])?;
            editor.append(&[1], &[b'x'; 3000])?;
            editor.merge(&mut Vec::new(), &mut patch)
        });
        checked(editor.document());
        with_allocations(0, || editor.roll_back());
        assert_eq!(checked(&document), text, "after {allocations} allocations");
        if result.is_ok() {
            assert!(allocations > 10);
            break;
        }
        assert_eq!(result, Err(Error::NoMemory));
    }
}

#[test]
fn an_object_keeps_its_order_and_frees_the_memory_of_removed_members() {
    let (mut document, mut model, mut rng) = (Document::new(node("{}")).unwrap(), Vec::<String>::new(), Rng::new(1));
    let mut most = 0;
    for step in 0..6000 {
        let mut editor = Editor::new(&mut document, Journal::default(), 7);
        if model.is_empty() || rng.below(10) < if step < 2000 { 8 } else { 3 } {
            model.push(format!("{step}{}", "x".repeat(rng.below(2) * rng.below(300))));
            editor.add_member(&mut Vec::new(), model[model.len() - 1].as_bytes()).unwrap();
        } else {
            let position = rng.below(model.len());
            model.swap_remove(position);
            editor.remove_children(&[], &mut [position as u32]);
        }
        editor.commit();
        most = most.max(document.size().heap);
        if step % 100 == 0 {
            let members: Vec<_> = model.iter().map(|name| format!("\"{name}\":null")).collect();
            assert_eq!(checked(&document.clone()), checked(&document));
            assert_eq!(checked(&document), format!("{{{}}}", members.join(",")));
        }
    }
    assert!(document.size().heap < most / 10, "{} of {most}", document.size().heap);
}

#[test]
fn elements_move_across_pages() {
    let (mut document, mut model, mut rng) = (Document::new(node("[]")).unwrap(), Vec::<String>::new(), Rng::new(2));
    for step in 0..200 {
        let (mut editor, start) = (Editor::new(&mut document, Journal::default(), 7), rng.below(model.len() + 1));
        let count = [1, 1024, rng.below(2500)][rng.below(3)];
        if model.len() < 3000 || step % 3 == 0 {
            let values: Vec<_> = (0..count).map(|at| format!("\"value {step} {at}\"")).collect();
            editor.insert(&[], start, node(&format!("[{}]", values.join(",")))).unwrap();
            model.splice(start..start, values);
        } else {
            let end = model.len().min(start + count);
            editor.remove_elements(&[], start, end);
            model.drain(start..end);
        }
        editor.commit();
        assert!(checked(&document) == format!("[{}]", model.join(",")), "step {step}");
    }
}

#[test]
fn printing_in_pieces_gives_the_same_text() {
    let (text, root) = (sample(), node(&sample()));
    for limit in [1, 7, 5000] {
        let (mut cursor, mut all, mut is_done) = (Cursor::default(), Vec::new(), false);
        while !is_done {
            let mut piece = Vec::new();
            is_done = Printer::piece(&root, &mut cursor, &mut piece, limit);
            assert!(piece.len() < limit + (32 << 10));
            all.extend(piece);
        }
        assert!(all == text.as_bytes(), "limit {limit}");
    }
}

/// Parses text in pieces, with repeated allocation failures.
fn split(text: &[u8], piece: usize) -> Option<Node> {
    let (mut splitter, mut at, mut end) = (Splitter::new(7), 0, 0);
    while end < text.len() {
        end = text.len().min(end + piece);
        let mut attempts =
            (0..).map(|count| with_allocations(count, || splitter.feed(&text[..end], &mut at, end == text.len())));
        attempts.find(|result| *result != Err(Error::NoMemory))?.ok()?;
    }
    splitter.finish().filter(|_| at == text.len())
}

#[test]
fn parsing_in_pieces_gives_the_same_value() {
    let pairs = format!(" [ \"{}\" , 1 ]\n", "x\\ud83d\\ude00".repeat(3000));
    for text in [sample(), pairs, "12".into()] {
        for piece in [1, 13, 20_000] {
            assert!(format!("{:?}", split(text.as_bytes(), piece).unwrap()) == format!("{:?}", node(&text)));
        }
    }
    let too_deep = "[".repeat(MAX_DEPTH + 1) + &"]".repeat(MAX_DEPTH + 1);
    for text in ["", "[", "[1,]", "[1}", "{1:2}", "{\"a\"}", "{\"a\":}", "1 2", "\"a", "[1 2]", "nul", "]", &too_deep] {
        assert!(split(text.as_bytes(), 1).is_none() && parse(text.as_bytes(), 7).is_err(), "{text}");
    }
}

#[test]
fn the_splitter_accepts_the_same_texts_as_serde_json() {
    let sample = r#"{"a":[0,-0,10,-7,1.5E+3,9223372036854775808,true,false,null], "":{},"a":"é😀 and some more bytes",
        "b\u0063":{"bc":"x\n\ud83d\uDE00\"\\\/\b\f\r\t\u00e9\u305D\ud7ff\ue000","ac":[[]],"ca":"0123456789abcdef","bc":"0123456789abcde"}}"#;
    let alphabet = b"\"\\{}[],: \n\x1f\x7f\x80\xc3\xff01-+.eEunNdDcfg";
    let mut rng = Rng::new(3);
    let mut accepted = 0;
    for _ in 0..20_000 {
        let mut text = sample.as_bytes().to_vec();
        for _ in 0..=rng.below(2) {
            let at = rng.below(text.len());
            let replacement = (rng.below(3) > 0).then(|| alphabet[rng.below(alphabet.len())]);
            text.splice(at..at + rng.below(2), replacement);
        }
        let mut builder = builder::Builder::new(7);
        let expected = builder.parse(&text).map(|()| format!("{:?}", builder.root));
        let shown = String::from_utf8_lossy(&text);
        assert_eq!(parse(&text, 7).map(|root| checked(&Document::new(root).unwrap())), expected, "{shown}");
        let in_pieces = split(&text, 1 + rng.below(text.len()));
        assert_eq!(in_pieces.map(|root| format!("{root:?}")), expected.clone().ok(), "{shown}");
        accepted += usize::from(expected.is_ok());
    }
    assert!(accepted > 2000, "{accepted}");
}

#[test]
fn the_progress_at_a_lack_of_memory_includes_the_part_that_did_not_fit() {
    let progress = |length: usize, allocations| {
        let text = format!("\"{}\"", "x".repeat(length));
        let (value, done) = with_allocations(allocations, || Parser::new(7).read(text.as_bytes()));
        assert_eq!(value.err(), Some(Error::NoMemory));
        done
    };
    assert_eq!(progress(5000, 0), 5002);
    assert!((8000..9000).contains(&progress(1 << 20, 0)));
    // A long string takes an allocation for each KB.
    assert!((400_000..600_000).contains(&progress(1 << 20, 550)));
}

#[test]
fn parsing_and_selecting_report_a_lack_of_memory() {
    let text = format!("[{},\"a long string\"]", wide(70));
    let select = || {
        let document = Document::new(parse(text.as_bytes(), 7)?)?;
        let targets = Path::parse(b"$..[?(@ =~ 'l(o|x)+ng' || @ > 67)]")?.select(&document)?.targets_to_delete()?;
        Ok(targets.count())
    };
    let mut results = (0..).map(|count| -> Result<usize> { with_allocations(count, select) });
    assert_eq!(results.find(|result| *result != Err(Error::NoMemory)), Some(Ok(3)));
}

#[test]
fn a_large_document_is_freed_in_slices() {
    let mut document = Document::new(node(&format!("[[{}],{}]", wide(500), wide(500)))).unwrap();
    let slices = (1..).find(|_| document.free_some(100));
    assert_eq!(slices, Some(11));
}
