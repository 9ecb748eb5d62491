//! JSON paths and documents: any bytes give an error or a result, and edits at the matches keep a document consistent.

use cachelet::structures::json::path::{Path, follow};
use cachelet::structures::json::{Document, Editor, Journal, Node, Splitter, parse};

const DOCUMENT: &[u8] = br#"{"a":[1,2.5,"ab",{"a":null,"b":[[true]]}],"b":{"a":"a long string","c":{}},"p":"^a|b+"}"#;

fn text_of(document: &Document) -> String {
    let text = format!("{:?}", document.root());
    assert_eq!(document.size(), document.root().measure().0);
    assert_eq!(document.size().text, text.len());
    text
}

/// Parses a document both whole and one byte at a time.
fn parse_both_ways(text: &[u8]) -> Option<Node> {
    let (mut splitter, mut at) = (Splitter::new(1), 0);
    let is_valid = (1..=text.len()).all(|end| splitter.feed(&text[..end], &mut at, end == text.len()).is_ok());
    let (split, whole) = (splitter.finish().filter(|_| is_valid && at == text.len()), parse(text, 1).ok());
    assert_eq!(format!("{split:?}"), format!("{whole:?}"));
    whole
}

/// The input is a path, optionally followed by a line feed and a document.
pub fn run(data: &[u8]) {
    let mut parts = data.splitn(2, |&byte| byte == b'\n');
    let text = parts.next().unwrap_or_default();
    let root = parts.next().and_then(parse_both_ways).unwrap_or_else(|| parse(DOCUMENT, 1).unwrap());
    let mut document = Document::new(root).unwrap();
    let before = text_of(&document);
    assert_eq!(format!("{:?}", parse(before.as_bytes(), 1).unwrap()), before);
    let matches = Path::parse(text).and_then(|path| path.select(&document));
    if let Some((only, _)) = follow(text, document.root()) {
        let matches = matches.as_ref().unwrap();
        assert!(matches.count() == 1 && std::ptr::eq(only, matches.get(0).unwrap()));
    }
    let Ok(matches) = matches else { return };
    if matches.count() > 1000 {
        return;
    }
    let (targets, deletions) = (matches.targets().unwrap(), matches.targets_to_delete().unwrap());
    for (index, location) in (0..targets.count()).map(|turn| targets.get(turn)) {
        assert!(std::ptr::eq(document.root().at(location), matches.get(index).unwrap()));
    }
    assert!(deletions.count() <= targets.count() && (deletions.count() == 0) == (targets.count() == 0));
    let mut editor = Editor::new(&mut document, Journal::default(), 1);
    // A merge fails where it would nest too deeply.
    let _ = (0..targets.count()).try_for_each(|turn| {
        editor.merge(&mut targets.get(turn).1.to_vec(), &mut parse(br#"{"a":null,"b":{"c":[1]}}"#, 1).unwrap())
    });
    text_of(editor.document());
    editor.roll_back();
    assert_eq!(text_of(&document), before);
}

/// Every kind of step, test and regular expression.
pub fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "$..a[0,-1]['a',\"b\"][0:2:1].*",
        "b.a",
        "$.a[3].b[0]",
        "$..*..*",
        r#"$.a[?(@ > 1 && (@ <= 2.5 || @.a == null) || @ != $.b["a"])]"#,
        r#"$..[?(@ =~ "(?i)^(a|[^b-d\\d]){1,3}.*\\bs?$" || @ =~ $.p || @[?(@.b)])]"#,
        "$[*]['\\'']\n[{\"'\":\"\\ud83d\\ude00\\n\",\"x\":-1e-7}, 18446744073709551615, [[]]]",
    ];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}
