//! Source locations and variable names for error messages.

use super::budget::excerpt;
use super::function::{CONSTANT, Op, Proto};
use super::machine::Machine;
use super::table::charge_deferred;
use super::value::Value;

/// Finds the last instruction before `last` that wrote to `register`.
fn origin(proto: &Proto, last: usize, register: u8) -> Option<usize> {
    let mut found = None;
    let mut pc = 0;
    while pc < last {
        let code = proto.code[pc];
        let (a, mut next) = (code.a, pc + 1);
        let writes = match code.op {
            Op::Nil => a <= register && register as u16 <= code.b,
            Op::Call | Op::TailCall => register >= a,
            Op::ForEach => register >= a + 2,
            Op::Method => register == a || register == a + 1,
            Op::ForLoop | Op::ForPrepare | Op::Jump => {
                let target = next as i64 + code.c as i64;
                // Follow forward jumps. Backward jumps lead only to code that was already scanned.
                if target > pc as i64 && target <= last as i64 {
                    next = target as usize;
                }
                code.op != Op::Jump && register == a
            }
            Op::Closure => {
                next += code.b as usize;
                register == a
            }
            Op::SetGlobal | Op::SetUpvalue | Op::SetTable | Op::SetList | Op::Close | Op::Return => false,
            Op::Equal | Op::Less | Op::LessEqual => false,
            _ => register == a,
        };
        if writes {
            found = Some(pc);
        }
        pc = next;
    }
    found
}

/// The name of the local variable in `register`.
fn local(proto: &Proto, register: u8, pc: usize) -> Option<Value> {
    let mut left = register;
    for local in &proto.locals {
        if local.start as usize > pc {
            break;
        }
        if pc < local.end as usize {
            if left == 0 {
                return Some(local.name);
            }
            left -= 1;
        }
    }
    None
}

/// Describes the value in a register: the kind of variable that it came from, and its name if known.
pub(crate) fn describe(proto: &Proto, pc: usize, mut register: u8) -> Option<(&'static [u8], Option<Value>)> {
    loop {
        charge_deferred(pc + proto.locals.len());
        if let Some(name) = local(proto, register, pc) {
            return Some((b"local", Some(name)));
        }
        let code = proto.code[origin(proto, pc, register)?];
        let key = |operand: i32| {
            let index = operand.checked_sub(CONSTANT as i32)?;
            proto.constants.get(index as usize).copied().filter(|value| value.is_string())
        };
        return match code.op {
            Op::GetGlobal => Some((b"global", proto.constants.get(code.c as usize).copied())),
            Op::Move if code.b < code.a as u16 => {
                register = code.b as u8;
                continue;
            }
            Op::GetField => Some((b"field", proto.constants.get(code.c as usize).copied())),
            Op::GetTable => Some((b"field", key(code.c))),
            Op::GetUpvalue => Some((b"upvalue", proto.upvalues.get(code.b as usize).copied())),
            Op::Method => Some((b"method", key(code.c))),
            _ => None,
        };
    }
}

impl Machine {
    /// The kind and name of the variable in `register` of the running function, for error messages.
    pub(crate) fn variable(&self, register: u8) -> Option<(&'static [u8], Vec<u8>)> {
        let frame = self.thread.frames.last().filter(|frame| !frame.is_native())?;
        let proto = &self.heap.closures.slots[frame.closure as usize].proto;
        let (kind, name) = describe(proto, frame.pc.saturating_sub(1) as usize, register)?;
        Some((kind, name.map_or(b"?".to_vec(), |name| excerpt(self.heap.strings.bytes(name)).to_vec())))
    }

    /// The frame at a stack level, where level 1 is the caller of the running native. Returns `None` beyond the
    /// outermost level, and `Some(None)` for level 0 or a frame that a tail call replaced.
    pub(crate) fn level(&self, mut level: u32) -> Option<Option<usize>> {
        if level == 0 {
            return Some(None);
        }
        charge_deferred(self.thread.frames.len().min(level as usize));
        let mut task = self.thread.tasks.len();
        for (at, frame) in self.thread.frames.iter().enumerate().rev() {
            if frame.is_native() {
                task -= 1;
                if self.thread.tasks[task].is_hidden() {
                    continue;
                }
            }
            level -= 1;
            if level == 0 {
                return Some(Some(at));
            }
            if level <= frame.tail_calls {
                return Some(None);
            }
            level -= frame.tail_calls;
        }
        None
    }

    /// The short chunk name and current line of a Lua frame.
    pub(crate) fn line_of(&self, frame: usize) -> Option<(&[u8], u32)> {
        let frame = self.thread.frames.get(frame).filter(|frame| !frame.is_native())?;
        let proto = &self.heap.closures.slots[frame.closure as usize].proto;
        Some((&proto.chunk, proto.lines.get(frame.pc.saturating_sub(1) as usize).copied()?))
    }

    /// The full chunk name and current line of a Lua frame.
    pub(crate) fn source_of(&self, frame: usize) -> Option<(Vec<u8>, u32)> {
        let (_, line) = self.line_of(frame)?;
        let proto = &self.heap.closures.slots[self.thread.frames[frame].closure as usize].proto;
        Some((proto.source.to_vec(), line))
    }

    /// The `chunk:line: ` prefix for a stack level. Empty if the level has no Lua frame.
    pub(crate) fn position(&self, level: u32) -> Vec<u8> {
        let mut text = Vec::new();
        if let Some((chunk, line)) = self.level(level).flatten().and_then(|frame| self.line_of(frame)) {
            text.extend_from_slice(chunk);
            text.push(b':');
            crate::bytes::number::push_i64(&mut text, line as i64);
            text.extend_from_slice(b": ");
        }
        text
    }

    /// The kind and name of the variable through which a call instruction called the running native.
    pub(crate) fn called_as(&self) -> Option<(&'static [u8], Vec<u8>)> {
        if !self.called_by_code {
            return None;
        }
        let frame = self.thread.frames.last().filter(|frame| !frame.is_native())?;
        let proto = &self.heap.closures.slots[frame.closure as usize].proto;
        let code = proto.code[frame.pc.saturating_sub(1) as usize];
        match code.op {
            Op::Call | Op::TailCall | Op::ForEach => self.variable(code.a),
            _ => None,
        }
    }
}
