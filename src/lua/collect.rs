//! The garbage collector: mark and sweep from the machine's roots, with an explicit work list. O(objects).

use super::arena::Mark;
use super::function::Proto;
use super::heap::{Fault, OVERHEAD, SHORT};
use super::machine::{MAIN, Machine};
use super::operations::Event;
use super::table::NONE;
use super::thread::Thread;
use super::value::Value;

/// Bytes of garbage allowed on a small heap. Garbage counts toward `maxmemory`, so this is low.
const MIN_GROWTH: usize = 128 << 10;

/// Capacity of the work list. It is bounded because the collector must work when memory is exhausted.
const MAX_PENDING: usize = 1024;

/// Constructors of the types that can refer to other objects.
const CONTAINERS: [fn(u32) -> Value; 5] = [Value::table, Value::closure, Value::native, Value::thread, Value::proxy];

/// The work list: reached objects whose references are not marked yet.
#[derive(Default)]
struct WorkList {
    pending: Vec<Value>,
    /// Some objects did not fit and are marked [`Mark::Deferred`].
    overflowed: bool,
}

impl Machine {
    /// The marks of a container's arena. Empty for other types.
    #[inline(always)]
    fn marks(&mut self, value: Value) -> &mut [Mark] {
        if value.is_table() {
            &mut self.heap.tables.marks
        } else if value.is_closure() {
            &mut self.heap.closures.marks
        } else if value.is_native() {
            &mut self.heap.natives.marks
        } else if value.is_thread() {
            &mut self.heap.threads.marks
        } else if value.is_proxy() {
            &mut self.heap.proxies.marks
        } else {
            &mut []
        }
    }

    /// Marks a value, and adds it to the work list if it can refer to other objects.
    #[inline(never)]
    fn mark(&mut self, value: Value, open: &mut WorkList) {
        if value.is_string() {
            self.heap.strings.texts.mark(value.place());
        } else if let Some(mark @ Mark::Unreached) = self.marks(value).get_mut(value.place() as usize) {
            if open.pending.len() < MAX_PENDING {
                *mark = Mark::Reached;
                open.pending.push(value);
            } else {
                *mark = Mark::Deferred;
                open.overflowed = true;
            }
        }
    }

    fn drain(&mut self, open: &mut WorkList) {
        while let Some(value) = open.pending.pop() {
            self.mark_references(value, open);
        }
    }

    /// Marks everything that is reachable from the objects marked so far.
    fn propagate(&mut self, open: &mut WorkList) {
        self.drain(open);
        while std::mem::take(&mut open.overflowed) {
            for container in CONTAINERS {
                let mut index = 0;
                while let Some(skipped) =
                    self.marks(container(0))[index..].iter().position(|&mark| mark == Mark::Deferred)
                {
                    index += skipped;
                    self.marks(container(0))[index] = Mark::Reached;
                    open.pending.push(container(index as u32));
                    self.drain(open);
                }
                self.heap.steps -= self.marks(container(0)).len() as i64 / 8;
            }
        }
    }

    fn mark_table_index(&mut self, table: u32, open: &mut WorkList) {
        if table != NONE {
            self.mark(Value::table(table), open);
        }
    }

    /// Marks a thread's references. Clears the stack above `used`, where stale values may refer to objects about to be
    /// freed.
    fn mark_thread(&mut self, thread: &mut Thread, used: usize, open: &mut WorkList) {
        for &value in thread.stack.iter().take(used) {
            self.mark(value, open);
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
        self.mark_table_index(thread.environment, open);
        if thread.resumer != NONE {
            self.mark(Value::thread(thread.resumer), open);
        }
    }

    /// The number of stack slots that a thread is using.
    fn used_stack(&self, thread: &Thread) -> usize {
        let end = match thread.frames.last() {
            // A thread that has not started holds only its function, in slot 0.
            None => 1,
            Some(frame) if frame.is_native() => frame.base as usize,
            Some(frame) => {
                let proto = &self.heap.closures.slots[frame.closure as usize].proto;
                frame.base as usize + proto.registers as usize + 1
            }
        };
        end.max(thread.top as usize)
    }

    /// Marks the references of an object.
    fn mark_references(&mut self, value: Value, open: &mut WorkList) {
        let place = value.place() as usize;
        if value.is_table() {
            let meta = self.heap.tables.slots[place].meta;
            let (mut weak_keys, mut weak_values) = (false, false);
            if meta != NONE {
                self.mark_table_index(meta, open);
                let mode = self.metamethod(value, Event::Mode);
                if mode.is_string() {
                    let mode = self.heap.strings.bytes(mode);
                    let mode = &mode[..mode.len().min(SHORT)];
                    weak_keys = mode.contains(&b'k');
                    weak_values = mode.contains(&b'v');
                }
            }
            if weak_keys || weak_values {
                self.heap.tables.marks[place] = Mark::Weak;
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
            self.mark_proto(&proto, open);
            for at in 0..self.heap.closures.slots[place].upvalues.len() {
                let upvalue = self.heap.closures.slots[place].upvalues[at];
                if self.heap.upvalues.mark(upvalue) {
                    let upvalue = self.heap.upvalues.slots[upvalue as usize];
                    if upvalue.slot == NONE {
                        self.mark(upvalue.value, open);
                    } else {
                        // An open upvalue points into its thread's stack, so it keeps the thread alive.
                        self.mark(Value::thread(upvalue.thread), open);
                    }
                }
            }
            self.mark_table_index(self.heap.closures.slots[place].environment, open);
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
            self.mark_table_index(self.heap.proxies.slots[place].meta, open);
        }
    }

    /// Marks the constants and variable names of a prototype and its nested prototypes, once per collection.
    fn mark_proto(&mut self, root: &std::rc::Rc<Proto>, open: &mut WorkList) {
        if root.marked.get() == self.epoch {
            return;
        }
        // One iterator per level of nesting, which the compiler limits.
        let mut levels = vec![std::slice::from_ref(root).iter()];
        while let Some(level) = levels.last_mut() {
            let Some(proto) = level.next() else {
                levels.pop();
                continue;
            };
            if proto.marked.replace(self.epoch) == self.epoch {
                continue;
            }
            self.heap.used += proto.size() + proto.source.len() / std::rc::Rc::strong_count(&proto.source);
            for &constant in proto.constants.iter().chain(&proto.upvalues) {
                self.mark(constant, open);
            }
            for local in &proto.locals {
                self.mark(local.name, open);
            }
            levels.push(proto.protos.iter());
        }
    }

    /// Whether an object in a weak table is about to be freed.
    fn is_dying(&mut self, value: Value) -> bool {
        self.marks(value).get(value.place() as usize) == Some(&Mark::Unreached)
    }

    /// Ends the current program and frees all unreachable objects. The host must have pinned its values. O(n).
    pub fn collect_garbage(&mut self) {
        self.drop_threads();
        self.stop();
        self.error = Value::NIL;
        self.collect();
        self.heap.idle_threshold = self.heap.used + MIN_GROWTH.max(self.heap.used / 4);
    }

    /// Like [`Machine::collect_garbage`], but collects only if the heap has grown enough to justify the work.
    pub fn clean_up(&mut self) {
        self.stop();
        if self.heap.used >= self.heap.idle_threshold.min(self.heap.threshold.get()) {
            self.collect_garbage();
        }
    }

    /// Collects garbage, treating the stack below `top` as live even if it lies beyond the running function.
    #[cold]
    pub(crate) fn collect_below(&mut self, top: u32) {
        let saved = self.thread.top;
        self.thread.top = saved.max(top);
        self.collect();
        self.thread.top = saved;
    }

    /// Runs `attempt`, and once more after a collection if it lacked memory. The caller's values must all be reachable
    /// from the running function or the stack below `top`.
    #[inline(always)]
    pub(crate) fn retrying<T>(
        &mut self,
        top: u32,
        mut attempt: impl FnMut(&mut Self) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let mut collected = false;
        loop {
            match attempt(self) {
                Err(Fault::Memory) if !collected => self.collect_below(top),
                result => return result,
            }
            collected = true;
        }
    }

    /// Lets the host create values, and once more after a collection if they did not fit. Values that the host created
    /// earlier must be pinned. [`Machine::is_full`] reports whether the second attempt failed too.
    pub fn build<T>(&mut self, mut create: impl FnMut(&mut Self) -> T) -> T {
        let values = create(self);
        if !std::mem::take(&mut self.heap.full) {
            return values;
        }
        self.collect();
        create(self)
    }

    /// Runs a full collection.
    pub(crate) fn collect(&mut self) {
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        // Recounting the survivors prevents accounting errors from accumulating.
        self.heap.used = 0;
        let mut open = WorkList::default();
        let mut roots = vec![self.globals, self.error, self.next_function, self.index_function, Value::thread(MAIN)];
        roots.push(Value::thread(self.current));
        roots.extend_from_slice(&self.events);
        roots.extend_from_slice(&self.argument_names);
        for root in roots {
            self.mark(root, &mut open);
        }
        for index in 0..self.pins().len() {
            self.mark(self.pins()[index], &mut open);
        }
        self.mark_table_index(self.string_meta, &mut open);
        let mut thread = std::mem::take(&mut self.thread);
        let used = self.used_stack(&thread);
        self.mark_thread(&mut thread, used, &mut open);
        self.propagate(&mut open);
        self.heap.used += thread.size();
        self.thread = thread;
        for index in 0..self.heap.tables.marks.len() {
            if self.heap.tables.marks[index] == Mark::Weak {
                self.clear_weak(index);
            }
        }
        self.sweep();
    }

    /// Removes the entries of a weak table whose key or value is about to be freed.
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
        heap.spare_arrays.refill(&mut heap.tables);
        heap.used += heap.strings.sweep()
            + heap.tables.sweep(|table| table.allocated_bytes() + size_of_val(table) + OVERHEAD)
            + heap.closures.sweep(|closure| closure.upvalues.len() * 4 + size_of_val(closure) + OVERHEAD)
            + heap.upvalues.sweep(|upvalue| size_of_val(upvalue) + 8)
            + heap.natives.sweep(|native| size_of_val(native) + OVERHEAD)
            + heap.threads.sweep(|thread| thread.size() + size_of_val(thread) + OVERHEAD)
            + heap.proxies.sweep(|_| OVERHEAD);
        // A collection takes time in proportion to the survivors and the slots, so allow that much garbage.
        let cost = heap.used + heap.tables.marks.len() + heap.strings.texts.marks.len() + heap.closures.marks.len();
        let latest = heap.threshold_for(heap.limit.saturating_sub(heap.used));
        heap.threshold.set(latest.min(heap.used + cost.max(MIN_GROWTH)));
        heap.steps -= (cost / 16) as i64;
    }
}
