//! Turns a set into SADD commands of bounded size. `structures::export` describes such cursors.

use super::Set;
use crate::structures::dict::Keyed;
use crate::structures::export::{Commands, scan_table, text, word};

/// How much of a set has been exported.
#[derive(Clone, Copy)]
pub struct ExportCursor {
    /// The scan cursor of a table, or an index in a compact encoding. It is `None` after the last member of a table.
    position: Option<u64>,
}

impl ExportCursor {
    /// The cursor before the first command.
    pub const START: Self = ExportCursor { position: Some(0) };

    /// Adds the next command, unless the set is complete.
    pub fn next<'v>(&mut self, key: &'v [u8], set: &'v Set, out: &mut Commands<'v>) {
        while let Some(position) = self.position {
            let Set::Table(table) = set else {
                if position < set.len() as u64 {
                    let mut members = set.iter().skip(position as usize).map(|member| (word(member), None));
                    self.position = Some(position + out.fill("SADD", key, &mut members) as u64);
                }
                return;
            };
            let (members, next) = scan_table(table, position);
            self.position = next;
            if !members.is_empty() {
                let mut words = vec![text("SADD"), key.into()];
                words.extend(members.iter().map(|member| member.key().into()));
                out.elements += members.len();
                return out.push(words);
            }
        }
    }
}
