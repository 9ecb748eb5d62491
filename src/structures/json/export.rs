//! Turns a large JSON document into commands of bounded size. `structures::export` describes such cursors.
//!
//! A value that is too large for one command is created empty, and then filled from front to back.

use super::{Cursor, MAX_DEPTH, Node, Printer};
use crate::structures::export::{Commands, PIECE, Words};

/// The bytes that an argument is counted as, in addition to its length.
const ARGUMENT: usize = 32;

/// How much of a document has been sent.
#[derive(Clone, Copy)]
pub struct ExportCursor {
    /// The location of the value that is being filled, followed by its next child or byte.
    positions: [u32; MAX_DEPTH + 1],
    /// How many positions are in use. It is 0 before the first command.
    length: usize,
}

/// The JSON of a value, and true. If that is too long, the JSON of an empty value of its type, and false.
fn text_or_empty(value: &Node) -> (Vec<u8>, bool) {
    let mut text = Vec::new();
    if Printer::piece(value, &mut Cursor::default(), &mut text, PIECE) {
        return (text, true);
    }
    let empty: &[u8] = match value {
        Node::Array(_) => b"[]",
        Node::Object(_) => b"{}",
        _ => b"\"\"",
    };
    (empty.to_vec(), false)
}

/// The JSONPath of a location.
fn path(root: &Node, location: &[u32]) -> Vec<u8> {
    let (mut path, mut node) = (b"$".to_vec(), root);
    for &position in location {
        if let Some(object) = node.as_object() {
            path.extend_from_slice(b"[\"");
            for &byte in object.name(position as usize) {
                if matches!(byte, b'"' | b'\\') {
                    path.push(b'\\');
                }
                path.push(byte);
            }
            path.extend_from_slice(b"\"]");
        } else {
            path.extend_from_slice(format!("[{position}]").as_bytes());
        }
        node = node.child(position as usize);
    }
    path
}

impl ExportCursor {
    /// The cursor before the first command.
    pub const START: ExportCursor = ExportCursor { positions: [0; MAX_DEPTH + 1], length: 0 };

    /// Moves past a child that was sent whole, or into one that was created empty.
    fn advance(&mut self, is_whole: bool) {
        if is_whole {
            self.positions[self.length - 1] += 1;
        } else {
            self.positions[self.length] = 0;
            self.length += 1;
        }
    }

    /// Adds the next command, unless the document is complete.
    pub fn next<'v>(&mut self, key: &'v [u8], root: &Node, out: &mut Commands<'v>) {
        if let Some(words) = self.next_command(key, root) {
            out.push(words);
        }
    }

    fn next_command<'v>(&mut self, key: &'v [u8], root: &Node) -> Option<Words<'v>> {
        let command = |name: &'static str, path: Vec<u8>| vec![name.as_bytes().into(), key.into(), path.into()];
        if self.length == 0 {
            let ((text, is_whole), mut words) = (text_or_empty(root), command("JSON.SET", path(root, &[])));
            (self.positions[0], self.length) = (if is_whole { u32::MAX } else { 0 }, 1);
            words.push(text.into());
            return Some(words);
        }
        let (depth, value) = loop {
            let depth = self.length - 1;
            let value = root.at(&self.positions[..depth]);
            if (self.positions[depth] as usize) < value.string_length().unwrap_or(value.child_count()) {
                break (depth, value);
            }
            self.length = (depth > 0).then_some(depth)?;
            self.advance(true);
        };
        let start = self.positions[depth] as usize;
        if value.string_length().is_some() {
            // A piece must end between two characters.
            let mut piece = Vec::new();
            while let Some(&byte) = value.run_at(start + piece.len()).first() {
                if piece.len() >= PIECE / 2 && byte & 0xC0 != 0x80 {
                    break;
                }
                piece.push(byte);
            }
            let mut words = command("JSON.STRAPPEND", path(root, &self.positions[..depth]));
            words.push(Printer::quote(&piece).into());
            self.positions[depth] += piece.len() as u32;
            return Some(words);
        }
        let is_object = value.as_object().is_some();
        let name = if is_object { "JSON.SET" } else { "JSON.ARRAPPEND" };
        let (mut words, mut size) = (command(name, path(root, &self.positions[..depth + is_object as usize])), 0);
        for position in start..value.child_count() {
            let (text, is_whole) = text_or_empty(value.child(position));
            size += text.len() + ARGUMENT;
            words.push(text.into());
            self.advance(is_whole);
            if is_object || !is_whole || size >= PIECE {
                break;
            }
        }
        Some(words)
    }
}
