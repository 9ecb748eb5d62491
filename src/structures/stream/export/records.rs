//! The commands that recreate the idempotency records of a large stream on another node, before its entries are sent. A
//! record maps a producer's message ID to the entry that XADD created for it, so that a repeated XADD adds nothing.
//!
//! XIDMPRECORD needs the entry to exist, but a record outlives its entry. Each record therefore gets a placeholder
//! entry. Entry IDs must increase, so the stream is emptied and its last ID reset whenever the next placeholder would
//! need a smaller one.

use crate::structures::stream::{Idempotency, StreamId};
use std::borrow::Cow;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Step {
    #[default]
    Create,
    Configure,
    Records,
    Rewind,
}

/// How much of the state has been sent. Records may expire in between.
#[derive(Clone, Copy, Default)]
pub(super) struct RecordCursor {
    step: Step,
    /// The position of the current producer, and the serial number of its next record.
    producer: StreamId,
    serial: u64,
    /// The last ID of the stream on the target.
    top: StreamId,
}

impl RecordCursor {
    /// The next command, or `None` once all are sent and the target's stream is empty again.
    pub(super) fn next(&mut self, key: &[u8], state: &Idempotency) -> Option<Vec<Cow<'static, [u8]>>> {
        let command = |name: &str, rest: &[&[u8]]| {
            Some([name.as_bytes(), key].iter().chain(rest).map(|word| word.to_vec().into()).collect())
        };
        let placeholder = |id: StreamId| command("XADD", &[b"MAXLEN", b"1", &id.text(), b"", b""]);
        match std::mem::replace(&mut self.step, Step::Records) {
            Step::Create => {
                (self.step, self.top) = (Step::Configure, StreamId::new(0, 1));
                placeholder(self.top)
            }
            Step::Configure => {
                let [duration, size] = [state.retention().duration, state.retention().size].map(|n| n.to_string());
                command("XCFGSET", &[b"IDMP-DURATION", duration.as_bytes(), b"IDMP-MAXSIZE", size.as_bytes()])
            }
            Step::Rewind => {
                self.top = StreamId::MIN;
                command("XSETID", &[b"0-0"])
            }
            Step::Records => {
                let next = state.producers_from(self.producer).find_map(|(position, producer)| {
                    let (serial, record) =
                        producer.record_from(if position == self.producer { self.serial } else { 0 })?;
                    Some((position, serial, producer.name(), record))
                });
                match next {
                    Some((position, serial, producer, (name, id))) if *id == self.top => {
                        (self.producer, self.serial) = (position, serial + 1);
                        command("XIDMPRECORD", &[producer, name, &id.text()])
                    }
                    Some((.., (_, id))) if *id > self.top => {
                        self.top = *id;
                        placeholder(*id)
                    }
                    _ if self.top == StreamId::MIN => None,
                    _ => {
                        self.step = Step::Rewind;
                        command("XTRIM", &[b"MAXLEN", b"0"])
                    }
                }
            }
        }
    }
}
