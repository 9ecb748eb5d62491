//! Garbage: marks what can be reached from the machine's roots, by a list of what is still to be looked into, and frees
//! the rest. O(objects).

use super::heap::OVERHEAD;
use super::machine::{Machine, MAIN};
use super::operations::Event;
use super::table::NONE;
use super::thread::Thread;
use super::value::Value;

/// Bytes of garbage allowed on a small heap. Garbage counts toward `maxmemory`, so this is low.
const MIN_GROWTH: usize = 128 << 10;

/// Objects that were reached and not looked into.
type Open = Vec<Value>;

impl Machine {
    /// Marks a value and notes it if it refers to others.
    #[inline(never)]
    fn mark(&mut self, value: Value, open: &mut Open) {
        let place = value.place();
        let is_new = if value.is_string() {
            self.heap.strings.texts.mark(place);
            false
        } else if value.is_table() {
            self.heap.tables.mark(place)
        } else if value.is_closure() {
            self.heap.closures.mark(place)
        } else if value.is_native() {
            self.heap.natives.mark(place)
        } else if value.is_thread() {
            self.heap.threads.mark(place)
        } else if value.is_proxy() {
            self.heap.proxies.mark(place)
        } else {
            false
        };
        if is_new {
            open.push(value);
        }
    }

    fn mark_place(&mut self, table: u32, open: &mut Open) {
        if table != NONE {
            self.mark(Value::table(table), open);
        }
    }

    /// Marks what a thread refers to, and clears what lies behind its last function: it may name what is freed now.
    fn mark_thread(&mut self, thread: &mut Thread, used: usize, open: &mut Open) {
        for at in 0..used.min(thread.stack.len()) {
            self.mark(thread.stack[at], open);
        }
        for value in thread.stack.iter_mut().skip(used) {
            *value = Value::NIL;
        }
        for frame in &thread.frames {
            if !frame.is_native() {
                self.mark(Value::closure(frame.closure), open);
            }
        }
        for task in &thread.tasks {
            for value in task.values() {
                self.mark(value, open);
            }
        }
        for &upvalue in &thread.open {
            self.heap.upvalues.mark(upvalue);
        }
        self.mark_place(thread.environment, open);
        if thread.resumer != NONE {
            self.mark(Value::thread(thread.resumer), open);
        }
    }

    /// The end of what a thread uses of its stack.
    fn used_stack(&self, thread: &Thread) -> usize {
        let end = match thread.frames.last() {
            // A thread that has not begun has its function there.
            None => 1,
            Some(frame) if frame.is_native() => frame.base as usize,
            Some(frame) => {
                let proto = &self.heap.closures.slots[frame.closure as usize].proto;
                frame.base as usize + proto.registers as usize + 1
            }
        };
        end.max(thread.top as usize)
    }

    /// Looks into an object; tables with weak references are noted in `weak`.
    fn look_into(&mut self, value: Value, open: &mut Open, weak: &mut Vec<u32>) {
        let place = value.place() as usize;
        if value.is_table() {
            let meta = self.heap.tables.slots[place].meta;
            let (mut weak_keys, mut weak_values) = (false, false);
            if meta != NONE {
                self.mark_place(meta, open);
                let mode = self.metamethod(value, Event::Mode);
                if mode.is_string() {
                    let mode = self.heap.strings.bytes(mode);
                    weak_keys = mode.contains(&b'k');
                    weak_values = mode.contains(&b'v');
                }
            }
            if weak_keys || weak_values {
                weak.push(value.place());
            }
            let (items, nodes) = (self.heap.tables.slots[place].array.len(), self.heap.tables.slots[place].nodes.len());
            for at in 0..items {
                let item = self.heap.tables.slots[place].array[at];
                if !weak_values || item.is_string() {
                    self.mark(item, open);
                }
            }
            for at in 0..nodes {
                let node = self.heap.tables.slots[place].nodes[at];
                if !weak_keys || node.key.is_string() {
                    self.mark(node.key, open);
                }
                if !weak_values || node.value.is_string() {
                    self.mark(node.value, open);
                }
            }
        } else if value.is_closure() {
            let proto = self.heap.closures.slots[place].proto.clone();
            self.mark_proto(proto, open);
            for at in 0..self.heap.closures.slots[place].upvalues.len() {
                let upvalue = self.heap.closures.slots[place].upvalues[at];
                if self.heap.upvalues.mark(upvalue) {
                    let upvalue = self.heap.upvalues.slots[upvalue as usize];
                    if upvalue.slot == NONE {
                        self.mark(upvalue.value, open);
                    } else {
                        // The variable is in the stack of its thread, which it keeps.
                        self.mark(Value::thread(upvalue.thread), open);
                    }
                }
            }
            self.mark_place(self.heap.closures.slots[place].environment, open);
        } else if value.is_native() {
            for value in self.heap.natives.slots[place].data {
                self.mark(value, open);
            }
        } else if value.is_thread() {
            let mut thread = std::mem::take(&mut self.heap.threads.slots[place]);
            let used = self.used_stack(&thread);
            self.mark_thread(&mut thread, used, open);
            self.heap.threads.slots[place] = thread;
        } else {
            self.mark_place(self.heap.proxies.slots[place].meta, open);
        }
    }

    /// Marks the constants and names of a function and of those in it, once a collection.
    fn mark_proto(&mut self, proto: std::rc::Rc<super::function::Proto>, open: &mut Open) {
        let mut protos = vec![proto];
        while let Some(proto) = protos.pop() {
            if proto.marked.replace(self.epoch) == self.epoch {
                continue;
            }
            self.heap.used += proto.size();
            for &constant in proto.constants.iter().chain(&proto.upvalues) {
                self.mark(constant, open);
            }
            for local in &proto.locals {
                self.mark(local.name, open);
            }
            protos.extend(proto.protos.iter().cloned());
        }
    }

    /// Whether an object that a weak table names will be freed.
    fn is_dying(&self, value: Value) -> bool {
        let place = value.place();
        if value.is_table() {
            !self.heap.tables.is_marked(place)
        } else if value.is_closure() {
            !self.heap.closures.is_marked(place)
        } else if value.is_native() {
            !self.heap.natives.is_marked(place)
        } else if value.is_thread() {
            !self.heap.threads.is_marked(place)
        } else if value.is_proxy() {
            !self.heap.proxies.is_marked(place)
        } else {
            false
        }
    }

    /// Ends the current program and frees all unreachable objects. The host must have pinned its values. O(n).
    pub fn collect_garbage(&mut self) {
        self.stop();
        self.error = Value::NIL;
        self.collect();
        self.heap.idle_threshold = self.heap.used + MIN_GROWTH.max(self.heap.used / 4);
    }

    /// Like [`Machine::collect_garbage`], but collects only if the heap has grown enough to justify the work.
    pub fn clean_up(&mut self) {
        self.stop();
        if self.heap.used >= self.heap.idle_threshold.min(self.heap.threshold) {
            self.collect_garbage();
        }
    }

    /// Frees what cannot be reached.
    pub(crate) fn collect(&mut self) {
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        // Recounting the survivors prevents accounting errors from accumulating.
        self.heap.used = 0;
        let mut open = Open::new();
        let mut weak = Vec::new();
        let mut roots = vec![self.globals, self.error, self.next_function, self.index_function, Value::thread(MAIN)];
        roots.push(Value::thread(self.current));
        roots.extend_from_slice(self.pins());
        roots.extend_from_slice(&self.events);
        for root in roots {
            self.mark(root, &mut open);
        }
        self.mark_place(self.string_meta, &mut open);
        let mut thread = std::mem::take(&mut self.thread);
        let used = self.used_stack(&thread);
        self.mark_thread(&mut thread, used, &mut open);
        while let Some(value) = open.pop() {
            self.look_into(value, &mut open, &mut weak);
        }
        self.heap.used += thread.size();
        self.thread = thread;
        for place in weak {
            self.clear_weak(place as usize);
        }
        self.sweep();
    }

    /// Takes entries out of a weak table whose key or value is freed.
    fn clear_weak(&mut self, place: usize) {
        for at in 0..self.heap.tables.slots[place].array.len() {
            if self.is_dying(self.heap.tables.slots[place].array[at]) {
                self.heap.tables.slots[place].array[at] = Value::NIL;
            }
        }
        for at in 0..self.heap.tables.slots[place].nodes.len() {
            let node = self.heap.tables.slots[place].nodes[at];
            let key_dies = self.is_dying(node.key);
            if key_dies || self.is_dying(node.value) {
                self.heap.tables.slots[place].nodes[at].value = Value::NIL;
            }
            if key_dies {
                self.heap.tables.slots[place].nodes[at].key = Value::DEAD;
            }
        }
    }

    fn sweep(&mut self) {
        let heap = &mut self.heap;
        heap.used += heap.strings.sweep()
            + heap.tables.sweep(|table| table.held() + size_of_val(table) + OVERHEAD)
            + heap.closures.sweep(|closure| closure.upvalues.len() * 4 + size_of_val(closure) + OVERHEAD)
            + heap.upvalues.sweep(|upvalue| size_of_val(upvalue) + 8)
            + heap.natives.sweep(|native| size_of_val(native) + OVERHEAD)
            + heap.threads.sweep(|thread| thread.size() + size_of_val(thread) + OVERHEAD)
            + heap.proxies.sweep(|_| OVERHEAD);
        // Twice what is left, but never so much that garbage could use up the limit.
        let room = heap.limit.saturating_sub(heap.used) / 2;
        heap.threshold = heap.used + room.min(heap.used.max(MIN_GROWTH));
        let visited = heap.tables.marks.len() + heap.strings.texts.marks.len();
        heap.steps -= (visited / 4) as i64;
    }
}
