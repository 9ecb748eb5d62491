//! Code generation and register allocation. An expression is first recorded as a descriptor and emitted as late as
//! possible, so that its value lands directly in the target register.
//!
//! The decisions match those of Lua 5.1's compiler, because scripts and error messages can observe which instruction
//! reads a variable, and when.

use super::lexer::{Lexer, Syntax};
use crate::lua::function::{CONSTANT, Code, LIST_CHUNK, Local, Op, Proto};
use crate::lua::table::Table;
use crate::lua::value::Value;
use std::rc::Rc;

/// The end of a list of jumps.
pub(super) const NO_JUMP: i32 = -1;

/// Marks a `TestSet` that has no destination register.
const NO_REGISTER: u8 = 255;

/// The limit on registers per function.
const MAX_REGISTERS: u32 = 250;

/// The location of an expression's value, or the instruction that produces it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Place {
    /// No value at all.
    Void,
    Nil,
    True,
    False,
    Constant(u32),
    Number(f64),
    Local(u8),
    Upvalue(u8),
    Global(u32),
    /// A table access: the table's register and the key operand.
    Indexed(u8, u16),
    /// A comparison, whose jump is taken if it is true.
    Jump(i32),
    /// An instruction whose destination register is not chosen yet.
    Open(i32),
    Register(u8),
    Call(i32),
    Vararg(i32),
}

/// An expression descriptor: its location, and the lists of jumps taken when it is true or false.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Expr {
    pub place: Place,
    pub when_true: i32,
    pub when_false: i32,
}

impl From<Place> for Expr {
    fn from(place: Place) -> Self {
        Expr { place, when_true: NO_JUMP, when_false: NO_JUMP }
    }
}

impl Expr {
    fn has_jumps(&self) -> bool {
        self.when_true != self.when_false
    }

    pub fn numeral(&self) -> Option<f64> {
        match self.place {
            Place::Number(number) if !self.has_jumps() => Some(number),
            _ => None,
        }
    }

    /// Whether it can yield any number of values.
    pub fn is_open(&self) -> bool {
        matches!(self.place, Place::Call(_) | Place::Vararg(_))
    }
}

/// A block of statements.
pub(super) struct Block {
    /// The jump list of a loop's `break` statements.
    pub breaks: i32,
    pub is_loop: bool,
    /// The number of local variables in scope outside the block.
    pub locals: usize,
    /// Whether a closure captures one of its variables.
    pub captured: bool,
}

/// A function that is being compiled.
pub(super) struct Builder {
    pub proto: Proto,
    /// Maps each constant to its index.
    known: Table,
    /// Bytes of `proto` and `known` that the heap has accounted for.
    pub charged: usize,
    /// The last jump target.
    target: i32,
    /// The list of jumps to the next instruction.
    pending: i32,
    pub free: u32,
    /// The declared variables of all enclosing blocks, as indices into `proto.locals`.
    pub active: Vec<u32>,
    /// The number of `active` variables that are already in scope.
    pub visible: usize,
    pub blocks: Vec<Block>,
    /// The source of each upvalue in the enclosing function: whether it is a local variable or an upvalue, and its
    /// index.
    pub captures: Vec<(bool, u8)>,
    /// The line of `function`; 0 for a chunk.
    pub line: u32,
}

impl Builder {
    pub fn new(line: u32, chunk: Rc<[u8]>, source: Rc<[u8]>) -> Self {
        Builder {
            proto: Proto { registers: 2, chunk, source, ..Proto::default() },
            known: Table::default(),
            charged: 0,
            target: -1,
            pending: NO_JUMP,
            free: 0,
            active: Vec::new(),
            visible: 0,
            blocks: Vec::new(),
            captures: Vec::new(),
            line,
        }
    }
}

/// The code generator. `functions` holds the function being compiled and those that enclose it.
pub(super) struct Compiler<'a> {
    pub lexer: Lexer<'a>,
    pub functions: Vec<Builder>,
}

type Done = Result<(), Syntax>;

impl Compiler<'_> {
    #[inline(always)]
    pub fn f(&mut self) -> &mut Builder {
        let last = self.functions.len() - 1;
        &mut self.functions[last]
    }

    pub fn pc(&mut self) -> i32 {
        self.f().proto.code.len() as i32
    }

    fn at(&mut self, pc: i32) -> &mut Code {
        &mut self.f().proto.code[pc as usize]
    }

    /// Accounts for the growth of the current function, and reserves space so that `emit` makes no large allocation. The
    /// parser calls this for each token and each step.
    pub fn make_room(&mut self) -> Done {
        /// More instructions than one step emits. The maximum is an assignment to 200 variables.
        const HEADROOM: usize = 512;
        let heap = &mut *self.lexer.heap;
        let Some(f) = self.functions.last_mut() else { return Ok(()) };
        if f.proto.code.len() >= HEADROOM {
            heap.reserve(&mut f.proto.code, HEADROOM)?;
            heap.reserve(&mut f.proto.lines, HEADROOM)?;
        }
        let growth = (f.proto.size() + f.known.allocated_bytes()).saturating_sub(f.charged);
        heap.adopt(growth)?;
        f.charged += growth;
        Ok(heap.work(0)?)
    }

    /// Appends an instruction; its line is that of the last token read.
    pub fn emit(&mut self, op: Op, a: u32, b: u32, c: i32) -> i32 {
        let here = self.pc();
        let pending = std::mem::replace(&mut self.f().pending, NO_JUMP);
        self.patch_values(pending, here, NO_REGISTER, here);
        let line = self.lexer.last_line;
        let proto = &mut self.f().proto;
        proto.code.push(Code { op, a: a as u8, b: b as u16, c });
        proto.lines.push(line);
        here
    }

    /// Sets the line number of the last instruction.
    pub fn fix_line(&mut self, line: u32) {
        if let Some(last) = self.f().proto.lines.last_mut() {
            *last = line;
        }
    }

    /// Sets the number of values that a call or `...` yields, or -1 for all.
    pub fn set_results(&mut self, e: &mut Expr, count: i32) -> Done {
        match e.place {
            Place::Call(pc) => self.at(pc).c = count + 1,
            Place::Vararg(pc) => {
                let free = self.f().free;
                let code = self.at(pc);
                code.b = (count + 1) as u16;
                code.a = free as u8;
                self.reserve(1)?;
            }
            _ => {}
        }
        Ok(())
    }

    pub fn set_one_result(&mut self, e: &mut Expr) {
        match e.place {
            Place::Call(pc) => e.place = Place::Register(self.at(pc).a),
            Place::Vararg(pc) => {
                self.at(pc).b = 2;
                e.place = Place::Open(pc);
            }
            _ => {}
        }
    }

    // Jumps. Jumps to a target that is not known yet form a linked list through their offset fields.

    pub fn jump(&mut self) -> i32 {
        let pending = std::mem::replace(&mut self.f().pending, NO_JUMP);
        let mut jump = self.emit(Op::Jump, 0, 0, NO_JUMP);
        self.join(&mut jump, pending);
        jump
    }

    /// Marks the next instruction as a jump target and returns its index.
    pub fn label(&mut self) -> i32 {
        let here = self.pc();
        self.f().target = here;
        here
    }

    fn next_jump(&mut self, pc: i32) -> i32 {
        match self.at(pc).c {
            NO_JUMP => NO_JUMP,
            offset => pc + 1 + offset,
        }
    }

    fn set_jump_target(&mut self, pc: i32, target: i32) {
        self.at(pc).c = target - (pc + 1);
    }

    /// Merges two jump lists, in either order. Both are traversed together, so this is O(length of the shorter list).
    pub fn join(&mut self, list: &mut i32, other: i32) {
        if other == NO_JUMP {
            return;
        }
        if *list == NO_JUMP {
            *list = other;
            return;
        }
        let (mut one, mut two) = (*list, other);
        loop {
            let next = self.next_jump(one);
            if next == NO_JUMP {
                return self.set_jump_target(one, other);
            }
            one = next;
            let next = self.next_jump(two);
            if next == NO_JUMP {
                self.set_jump_target(two, *list);
                *list = other;
                return;
            }
            two = next;
        }
    }

    /// The test instruction that controls a jump, or the jump itself if it is unconditional.
    fn control(&mut self, pc: i32) -> &mut Code {
        let tests = |op| matches!(op, Op::Equal | Op::Less | Op::LessEqual | Op::Test | Op::TestSet);
        let at = if pc >= 1 && tests(self.at(pc - 1).op) { pc - 1 } else { pc };
        self.at(at)
    }

    /// Whether any jump in a list does not produce a value.
    fn needs_value(&mut self, mut list: i32) -> bool {
        while list != NO_JUMP {
            if self.control(list).op != Op::TestSet {
                return true;
            }
            list = self.next_jump(list);
        }
        false
    }

    /// Sets the destination of a jump's `TestSet` to `register`, or turns it into a `Test` if no copy is needed.
    /// Returns false if the jump has no `TestSet`.
    fn patch_test(&mut self, jump: i32, register: u8) -> bool {
        let code = self.control(jump);
        if code.op != Op::TestSet {
            return false;
        }
        if register != NO_REGISTER && register as u16 != code.b {
            code.a = register;
        } else {
            *code = Code { op: Op::Test, a: code.b as u8, b: 0, c: code.c };
        }
        true
    }

    fn remove_values(&mut self, mut list: i32) {
        while list != NO_JUMP {
            self.patch_test(list, NO_REGISTER);
            list = self.next_jump(list);
        }
    }

    /// Patches a jump list. Jumps that produce a value put it in `register` and go to `with`. The others go to
    /// `without`.
    fn patch_values(&mut self, mut list: i32, with: i32, register: u8, without: i32) {
        while list != NO_JUMP {
            let next = self.next_jump(list);
            let target = if self.patch_test(list, register) { with } else { without };
            self.set_jump_target(list, target);
            list = next;
        }
    }

    pub fn patch(&mut self, list: i32, target: i32) {
        if target == self.pc() {
            self.patch_here(list);
        } else {
            self.patch_values(list, target, NO_REGISTER, target);
        }
    }

    pub fn patch_here(&mut self, list: i32) {
        self.label();
        let mut pending = self.f().pending;
        self.join(&mut pending, list);
        self.f().pending = pending;
    }

    fn conditional_jump(&mut self, op: Op, a: u32, b: u32, c: i32) -> i32 {
        self.emit(op, a, b, c);
        self.jump()
    }

    // Registers.

    pub fn check_registers(&mut self, count: u32) -> Done {
        let wanted = self.f().free + count;
        if wanted > self.f().proto.registers as u32 {
            if wanted >= MAX_REGISTERS {
                return self.lexer.unexpected(b"function or expression too complex");
            }
            self.f().proto.registers = wanted as u8;
        }
        Ok(())
    }

    pub fn reserve(&mut self, count: u32) -> Done {
        self.check_registers(count)?;
        self.f().free += count;
        Ok(())
    }

    fn release(&mut self, operand: u16) {
        let f = self.f();
        if operand < CONSTANT && operand as usize >= f.visible {
            f.free -= 1;
        }
    }

    fn release_expr(&mut self, e: &Expr) {
        if let Place::Register(register) = e.place {
            self.release(register as u16);
        }
    }

    // Constants.

    pub fn constant(&mut self, value: Value) -> Result<u32, Syntax> {
        let heap = &mut *self.lexer.heap;
        let last = self.functions.len() - 1;
        let f = &mut self.functions[last];
        let key = if value.is_nil() { Value::DEAD } else { value };
        if let Some(index) = f.known.get(&heap.strings, key).as_number() {
            return Ok(index as u32);
        }
        let index = f.proto.constants.len() as u32;
        heap.reserve(&mut f.proto.constants, 1)?;
        f.proto.constants.push(value);
        let place = Value::calculated(index as f64);
        if !f.known.add(&heap.strings, key, place) {
            let (array, nodes) = f.known.best_sizes(key);
            heap.room_for(Table::bytes(array, Table::node_count(nodes)))?;
            f.known.resize(&heap.strings, array, nodes);
            match f.known.place(&heap.strings, key) {
                Some(old) => *old = place,
                None => {
                    f.known.add(&heap.strings, key, place);
                }
            }
        }
        Ok(index)
    }

    // Expressions.

    /// Emits the read of a variable, which leaves a register or an instruction without a destination.
    pub fn discharge(&mut self, e: &mut Expr) {
        match e.place {
            Place::Local(register) => e.place = Place::Register(register),
            Place::Upvalue(index) => e.place = Place::Open(self.emit(Op::GetUpvalue, 0, index as u32, 0)),
            Place::Global(name) => e.place = Place::Open(self.emit(Op::GetGlobal, 0, 0, name as i32)),
            Place::Indexed(table, key) => {
                self.release(key);
                self.release(table as u16);
                e.place = Place::Open(self.emit(Op::GetTable, 0, table as u32, key as i32));
            }
            Place::Call(_) | Place::Vararg(_) => self.set_one_result(e),
            _ => {}
        }
    }

    fn load(&mut self, e: &mut Expr, register: u8) -> Done {
        self.discharge(e);
        let a = register as u32;
        match e.place {
            Place::Nil => {
                self.emit(Op::Nil, a, a, 0);
            }
            Place::True | Place::False => {
                self.emit(Op::Boolean, a, (e.place == Place::True) as u32, 0);
            }
            Place::Constant(index) => {
                self.emit(Op::Constant, a, 0, index as i32);
            }
            Place::Number(number) => {
                let index = self.constant(Value::number(number))?;
                self.emit(Op::Constant, a, 0, index as i32);
            }
            Place::Open(pc) => self.at(pc).a = register,
            Place::Register(from) => {
                if from != register {
                    self.emit(Op::Move, a, from as u32, 0);
                }
            }
            _ => return Ok(()),
        }
        e.place = Place::Register(register);
        Ok(())
    }

    fn load_anywhere(&mut self, e: &mut Expr) -> Done {
        if matches!(e.place, Place::Register(_)) {
            return Ok(());
        }
        self.reserve(1)?;
        let register = self.f().free as u8 - 1;
        self.load(e, register)
    }

    /// Puts the value into `register`, including the values produced by its jump lists.
    fn put_into(&mut self, e: &mut Expr, register: u8) -> Done {
        self.load(e, register)?;
        if let Place::Jump(jump) = e.place {
            let mut list = e.when_true;
            self.join(&mut list, jump);
            e.when_true = list;
        }
        if e.has_jumps() {
            let (mut no, mut yes) = (NO_JUMP, NO_JUMP);
            if self.needs_value(e.when_true) || self.needs_value(e.when_false) {
                let over = if matches!(e.place, Place::Jump(_)) { NO_JUMP } else { self.jump() };
                self.label();
                no = self.emit(Op::Boolean, register as u32, 0, 1);
                self.label();
                yes = self.emit(Op::Boolean, register as u32, 1, 0);
                self.patch_here(over);
            }
            let end = self.label();
            self.patch_values(e.when_false, end, register, no);
            self.patch_values(e.when_true, end, register, yes);
        }
        *e = Place::Register(register).into();
        Ok(())
    }

    /// Puts the value into the next free register.
    pub fn put_next(&mut self, e: &mut Expr) -> Done {
        self.discharge(e);
        self.release_expr(e);
        self.reserve(1)?;
        let register = self.f().free as u8 - 1;
        self.put_into(e, register)
    }

    /// Puts the value into any register and returns that register.
    pub fn put_anywhere(&mut self, e: &mut Expr) -> Result<u8, Syntax> {
        self.discharge(e);
        if let Place::Register(register) = e.place {
            if !e.has_jumps() {
                return Ok(register);
            }
            if register as usize >= self.f().visible {
                self.put_into(e, register)?;
                return Ok(register);
            }
        }
        self.put_next(e)?;
        match e.place {
            Place::Register(register) => Ok(register),
            _ => Ok(0),
        }
    }

    pub fn resolve_value(&mut self, e: &mut Expr) -> Done {
        if e.has_jumps() {
            self.put_anywhere(e)?;
        } else {
            self.discharge(e);
        }
        Ok(())
    }

    /// Converts the value to an `RK` operand: a register, or one of the first 256 constants.
    pub fn operand(&mut self, e: &mut Expr) -> Result<u16, Syntax> {
        self.resolve_value(e)?;
        let fits_operand = self.f().proto.constants.len() <= 255;
        let value = match e.place {
            Place::Number(number) => Some(Value::number(number)),
            Place::True => Some(Value::TRUE),
            Place::False => Some(Value::FALSE),
            Place::Nil => Some(Value::NIL),
            _ => None,
        };
        if let Some(value) = value.filter(|_| fits_operand) {
            e.place = Place::Constant(self.constant(value)?);
        }
        match e.place {
            Place::Constant(index) if index <= 255 => Ok(CONSTANT + index as u16),
            _ => Ok(self.put_anywhere(e)? as u16),
        }
    }

    /// Assigns a value to a variable.
    pub fn store(&mut self, variable: &Expr, value: &mut Expr) -> Done {
        match variable.place {
            Place::Local(register) => {
                self.release_expr(value);
                return self.put_into(value, register);
            }
            Place::Upvalue(index) => {
                let from = self.put_anywhere(value)?;
                self.emit(Op::SetUpvalue, from as u32, index as u32, 0);
            }
            Place::Global(name) => {
                let from = self.put_anywhere(value)?;
                self.emit(Op::SetGlobal, from as u32, 0, name as i32);
            }
            Place::Indexed(table, key) => {
                let from = self.operand(value)?;
                self.emit(Op::SetTable, table as u32, key as u32, from as i32);
            }
            _ => {}
        }
        self.release_expr(value);
        Ok(())
    }

    /// Emits `e:key` in preparation for a call.
    pub fn method(&mut self, e: &mut Expr, key: &mut Expr) -> Done {
        let object = self.put_anywhere(e)?;
        self.release_expr(e);
        let function = self.f().free;
        self.reserve(2)?;
        let operand = self.operand(key)?;
        self.emit(Op::Method, function, object as u32, operand as i32);
        self.release_expr(key);
        e.place = Place::Register(function as u8);
        Ok(())
    }

    /// Turns `table`, which must be in a register, into `table[key]`.
    pub fn index(&mut self, table: &mut Expr, key: &mut Expr) -> Done {
        let operand = self.operand(key)?;
        if let Place::Register(register) = table.place {
            table.place = Place::Indexed(register, operand);
        }
        Ok(())
    }

    fn invert(&mut self, jump: i32) {
        let code = self.control(jump);
        code.a = (code.a == 0) as u8;
    }

    /// Emits a jump that is taken if the value's truthiness equals `condition`.
    fn jump_on(&mut self, e: &mut Expr, condition: bool) -> Result<i32, Syntax> {
        if let Place::Open(pc) = e.place {
            let code = *self.at(pc);
            if code.op == Op::Not {
                self.f().proto.code.pop();
                self.f().proto.lines.pop();
                return Ok(self.conditional_jump(Op::Test, code.b as u32, 0, !condition as i32));
            }
        }
        self.load_anywhere(e)?;
        self.release_expr(e);
        let Place::Register(register) = e.place else { return Ok(NO_JUMP) };
        Ok(self.conditional_jump(Op::TestSet, NO_REGISTER as u32, register as u32, condition as i32))
    }

    /// Falls through if the value is true. The other case is added to `when_false`.
    pub fn go_if_true(&mut self, e: &mut Expr) -> Done {
        self.discharge(e);
        let jump = match e.place {
            Place::Constant(_) | Place::Number(_) | Place::True => NO_JUMP,
            Place::Jump(jump) => {
                self.invert(jump);
                jump
            }
            _ => self.jump_on(e, false)?,
        };
        let mut list = e.when_false;
        self.join(&mut list, jump);
        e.when_false = list;
        self.patch_here(e.when_true);
        e.when_true = NO_JUMP;
        Ok(())
    }

    /// Falls through if the value is false. The other case is added to `when_true`.
    pub fn go_if_false(&mut self, e: &mut Expr) -> Done {
        self.discharge(e);
        let jump = match e.place {
            Place::Nil | Place::False => NO_JUMP,
            Place::Jump(jump) => jump,
            _ => self.jump_on(e, true)?,
        };
        let mut list = e.when_true;
        self.join(&mut list, jump);
        e.when_true = list;
        self.patch_here(e.when_false);
        e.when_false = NO_JUMP;
        Ok(())
    }

    pub fn negate_truth(&mut self, e: &mut Expr) -> Done {
        self.discharge(e);
        match e.place {
            Place::Nil | Place::False => e.place = Place::True,
            Place::Constant(_) | Place::Number(_) | Place::True => e.place = Place::False,
            Place::Jump(jump) => self.invert(jump),
            _ => {
                self.load_anywhere(e)?;
                self.release_expr(e);
                if let Place::Register(register) = e.place {
                    e.place = Place::Open(self.emit(Op::Not, 0, register as u32, 0));
                }
            }
        }
        std::mem::swap(&mut e.when_true, &mut e.when_false);
        self.remove_values(e.when_false);
        self.remove_values(e.when_true);
        Ok(())
    }

    /// Emits a unary or binary operation, or folds it if the operands are numeric constants.
    pub fn arithmetic(&mut self, op: Op, e: &mut Expr, other: &mut Expr) -> Done {
        if let (Some(a), Some(b)) = (e.numeral(), other.numeral()) {
            let folds = !(matches!(op, Op::Divide | Op::Modulo) && b == 0.0 || matches!(op, Op::Length | Op::Concat));
            let result = if folds { crate::lua::number::calculate(op, a, b) } else { f64::NAN };
            if !result.is_nan() {
                e.place = Place::Number(result);
                return Ok(());
            }
        }
        let is_binary = !matches!(op, Op::Negate | Op::Length);
        let second = if is_binary { self.operand(other)? } else { 0 };
        let first = self.operand(e)?;
        if first > second {
            self.release_expr(e);
            self.release_expr(other);
        } else {
            self.release_expr(other);
            self.release_expr(e);
        }
        *e = Expr { place: Place::Open(self.emit(op, 0, first as u32, second as i32)), ..*e };
        Ok(())
    }

    /// Emits a comparison. If `condition` is false, `op` stands for `~=`, `>` or `>=`.
    pub fn compare(&mut self, op: Op, condition: bool, e: &mut Expr, other: &mut Expr) -> Done {
        let mut first = self.operand(e)?;
        let mut second = self.operand(other)?;
        self.release_expr(other);
        self.release_expr(e);
        let mut a = condition;
        if !condition && op != Op::Equal {
            // a > b is b < a
            std::mem::swap(&mut first, &mut second);
            a = true;
        }
        e.place = Place::Jump(self.conditional_jump(op, a as u32, first as u32, second as i32));
        Ok(())
    }

    /// Emits `e .. other`, where `e` is in a register. A chain of concatenations becomes one instruction.
    pub fn concat(&mut self, e: &mut Expr, other: &mut Expr) -> Done {
        self.resolve_value(other)?;
        if let (Place::Open(pc), Place::Register(first)) = (other.place, e.place)
            && self.at(pc).op == Op::Concat
        {
            self.release_expr(e);
            self.at(pc).b = first as u16;
            e.place = other.place;
            return Ok(());
        }
        self.put_next(other)?;
        self.arithmetic(Op::Concat, e, other)
    }

    /// Stores the last `pending` items of a table that has `count` items so far. A `pending` of -1 stores all values up
    /// to the stack top.
    pub fn set_list(&mut self, table: u8, count: u32, pending: i32) {
        let chunk = (count - 1) / LIST_CHUNK + 1;
        self.emit(Op::SetList, table as u32, pending.max(0) as u32, chunk as i32);
        self.f().free = table as u32 + 1;
    }

    // Variables.

    /// Declares a variable that is not in scope yet.
    pub fn declare(&mut self, name: Value) -> Done {
        self.limit(self.functions.len() - 1, |f| f.active.len() + 1, 200, b"local variables")?;
        let last = self.functions.len() - 1;
        let f = &mut self.functions[last];
        self.lexer.heap.reserve(&mut f.proto.locals, 1)?;
        f.active.push(f.proto.locals.len() as u32);
        f.proto.locals.push(Local { name, start: 0, end: 0 });
        Ok(())
    }

    /// Brings the next `count` declared variables into scope.
    pub fn activate_locals(&mut self, count: usize) {
        let pc = self.pc() as u32;
        let f = self.f();
        for _ in 0..count {
            let index = f.active[f.visible] as usize;
            f.proto.locals[index].start = pc;
            f.visible += 1;
        }
    }

    pub fn deactivate_locals(&mut self, level: usize) {
        let pc = self.pc() as u32;
        let f = self.f();
        while f.visible > level {
            f.visible -= 1;
            let index = f.active[f.visible] as usize;
            f.proto.locals[index].end = pc;
        }
        f.active.truncate(level);
    }

    /// Fails if the `count` of a function exceeds a compiler limit.
    pub fn limit(&mut self, function: usize, count: impl Fn(&Builder) -> usize, max: usize, what: &[u8]) -> Done {
        let f = &self.functions[function];
        if count(f) <= max {
            return Ok(());
        }
        let mut text: Vec<u8>;
        if f.line == 0 {
            text = b"main function has more than ".to_vec();
        } else {
            text = b"function at line ".to_vec();
            crate::bytes::number::push_i64(&mut text, f.line as i64);
            text.extend_from_slice(b" has more than ");
        }
        crate::bytes::number::push_i64(&mut text, max as i64);
        text.push(b' ');
        text.extend_from_slice(what);
        self.lexer.error(&text, None)
    }

    /// Resolves a name to a local variable, an upvalue or a global.
    pub fn variable(&mut self, name: Value) -> Result<Expr, Syntax> {
        let innermost = self.functions.len() - 1;
        for level in (0..=innermost).rev() {
            let strings = &self.lexer.heap.strings;
            let f = &mut self.functions[level];
            crate::lua::table::charge_deferred(f.visible / 4);
            let is = |at: &usize| strings.same(f.proto.locals[f.active[*at] as usize].name, name);
            let Some(register) = (0..f.visible).rev().find(is).map(|at| at as u8) else { continue };
            if level == innermost {
                return Ok(Place::Local(register).into());
            }
            if let Some(block) = f.blocks.iter_mut().rev().find(|block| block.locals <= register as usize) {
                block.captured = true;
            }
            // Each nested function captures the variable from the function that encloses it.
            let mut capture = (true, register);
            for inner in level + 1..=innermost {
                let index = match self.functions[inner].captures.iter().position(|&other| other == capture) {
                    Some(index) => index,
                    None => {
                        self.limit(inner, |f| f.captures.len() + 1, 60, b"upvalues")?;
                        let f = &mut self.functions[inner];
                        f.captures.push(capture);
                        f.proto.upvalues.push(name);
                        f.captures.len() - 1
                    }
                };
                capture = (false, index as u8);
            }
            return Ok(Place::Upvalue(capture.1).into());
        }
        Ok(Place::Global(self.constant(name)?).into())
    }
}
