//! Parses statements. Each one is split into continuations wherever it contains an expression or a block.

use super::code::{Block, Expr, NO_JUMP, Place};
use super::lexer::{Syntax, Token};
use super::{Done, Parser, Step};
use crate::lua::function::Op;
use crate::lua::value::Value;

/// The continuation of a partly parsed statement.
pub(super) enum Statement {
    /// Parse statements up to the end of the block.
    Chunk,
    /// After a statement. True if it must be the last one in its block.
    Next(bool),
    /// `do … end`
    Do(u32),
    /// After an `if` or `elseif` condition: the line, and the jumps to the end of the statement.
    If(u32, i32),
    /// After a branch: the line, the jumps to the end, and the jumps that skip this branch.
    Branch(u32, i32, i32),
    /// After the `else` branch.
    IfEnd(u32, i32),
    /// After a `while` condition: the line and the loop's first instruction.
    While(u32, i32),
    WhileEnd(u32, i32, i32),
    /// After a `repeat` body: the line and the loop's first instruction.
    Repeat(u32, i32),
    /// After an `until` condition.
    Until(i32),
    /// After the start (0), limit (1) or step (2) of a numeric `for`: the line, the first register, and that number.
    Numeric(u32, u32, u8),
    /// After the expressions of a generic `for`: the line of `for`, the line of the expressions, the first register,
    /// and the number of variables.
    General(u32, u32, u32, u32),
    /// After the body of a `for` loop.
    ForEnd(ForEnd),
    /// After the initial values of this many local variables.
    Local(u32),
    LocalFunction(Expr),
    Function(Expr, u32),
    /// After a call, or the first target of an assignment.
    Call,
    /// After a further target of an assignment.
    Targets(Vec<Expr>),
    Values(Vec<Expr>),
    Return,
}

/// The state needed to finish a `for` loop.
pub(super) struct ForEnd {
    line: u32,
    /// The line of `for`.
    start: u32,
    base: u32,
    variables: u32,
    prepare: i32,
    numeric: bool,
}

impl Parser<'_> {
    fn block_ends(&self) -> bool {
        matches!(self.token(), Token::Else | Token::ElseIf | Token::End | Token::Until | Token::Eof)
    }

    fn enter_block(&mut self, is_loop: bool) {
        let f = self.code.f();
        let locals = f.visible;
        f.blocks.push(Block { breaks: NO_JUMP, is_loop, locals, captured: false });
    }

    fn leave_block(&mut self) {
        let Some(block) = self.code.f().blocks.pop() else { return };
        self.code.deactivate_locals(block.locals);
        if block.captured {
            self.code.emit(Op::Close, block.locals as u32, 0, 0);
        }
        let f = self.code.f();
        f.free = f.visible as u32;
        self.code.patch_here(block.breaks);
    }

    fn then(&mut self, next: Statement) {
        self.steps.push(Step::Statement(next));
    }

    fn chunk_inside(&mut self) -> Done {
        self.enter()?;
        self.then(Statement::Chunk);
        Ok(())
    }

    /// Opens a block with its own scope. `next` must close it.
    fn block(&mut self, next: Statement) -> Done {
        self.enter_block(false);
        self.then(next);
        self.chunk_inside()
    }

    /// Schedules parsing of a condition. `next` retrieves it with [`Parser::condition`].
    fn read_condition(&mut self, next: Statement) {
        self.then(next);
        self.steps.push(Step::Expression(0));
    }

    fn condition(&mut self) -> Result<i32, Syntax> {
        if self.e.place == Place::Nil {
            self.e.place = Place::False;
        }
        self.code.go_if_true(&mut self.e)?;
        Ok(self.e.when_false)
    }

    pub(super) fn statement(&mut self, statement: Statement) -> Done {
        match statement {
            Statement::Chunk => {
                if self.block_ends() {
                    self.level -= 1;
                    return Ok(());
                }
                let is_last = matches!(self.token(), Token::Return | Token::Break);
                self.then(Statement::Next(is_last));
                self.begin()
            }
            Statement::Next(is_last) => {
                self.accept(Token::Char(b';'))?;
                let f = self.code.f();
                f.free = f.visible as u32;
                if is_last {
                    self.level -= 1;
                } else {
                    self.then(Statement::Chunk);
                }
                Ok(())
            }
            Statement::Do(line) => {
                self.leave_block();
                self.close_pair(Token::End, Token::Do, line)
            }
            Statement::If(line, escapes) => {
                let exit = self.condition()?;
                self.expect(Token::Then)?;
                self.block(Statement::Branch(line, escapes, exit))
            }
            Statement::Branch(line, mut escapes, exit) => {
                self.leave_block();
                match self.token() {
                    Token::ElseIf => {
                        let jump = self.code.jump();
                        self.code.join(&mut escapes, jump);
                        self.code.patch_here(exit);
                        self.advance()?;
                        self.read_condition(Statement::If(line, escapes));
                        Ok(())
                    }
                    Token::Else => {
                        let jump = self.code.jump();
                        self.code.join(&mut escapes, jump);
                        self.code.patch_here(exit);
                        self.advance()?;
                        self.block(Statement::IfEnd(line, escapes))
                    }
                    _ => {
                        self.code.join(&mut escapes, exit);
                        self.code.patch_here(escapes);
                        self.close_pair(Token::End, Token::If, line)
                    }
                }
            }
            Statement::IfEnd(line, escapes) => {
                self.leave_block();
                self.code.patch_here(escapes);
                self.close_pair(Token::End, Token::If, line)
            }
            Statement::While(line, start) => {
                let exit = self.condition()?;
                self.enter_block(true);
                self.expect(Token::Do)?;
                self.block(Statement::WhileEnd(line, start, exit))
            }
            Statement::WhileEnd(line, start, exit) => {
                self.leave_block();
                let jump = self.code.jump();
                self.code.patch(jump, start);
                self.close_pair(Token::End, Token::While, line)?;
                self.leave_block();
                self.code.patch_here(exit);
                Ok(())
            }
            Statement::Repeat(line, start) => {
                self.close_pair(Token::Until, Token::Repeat, line)?;
                self.read_condition(Statement::Until(start));
                Ok(())
            }
            Statement::Until(start) => {
                let exit = self.condition()?;
                if self.code.f().blocks.last().is_some_and(|block| block.captured) {
                    self.break_out()?;
                    self.code.patch_here(exit);
                    self.leave_block();
                    let jump = self.code.jump();
                    self.code.patch(jump, start);
                } else {
                    self.leave_block();
                    self.code.patch(exit, start);
                }
                self.leave_block();
                Ok(())
            }
            Statement::Numeric(line, base, read) => {
                self.code.put_next(&mut self.e)?;
                match read {
                    0 => self.expect(Token::Char(b','))?,
                    1 if !self.accept(Token::Char(b','))? => {
                        let one = self.code.constant(Value::calculated(1.0))?;
                        let free = self.code.f().free;
                        self.code.emit(Op::Constant, free, 0, one as i32);
                        self.code.reserve(1)?;
                        return self.for_body(line, line, base, 1, true);
                    }
                    1 => {}
                    _ => return self.for_body(line, line, base, 1, true),
                }
                self.then(Statement::Numeric(line, base, read + 1));
                self.steps.push(Step::Expression(0));
                Ok(())
            }
            Statement::General(start, line, base, variables) => {
                let count = self.count;
                self.adjust(3, count)?;
                self.code.check_registers(3)?;
                self.for_body(start, line, base, variables, false)
            }
            Statement::ForEnd(end) => {
                self.leave_block();
                self.code.patch_here(end.prepare);
                let step = if end.numeric {
                    self.code.emit(Op::ForLoop, end.base, 0, NO_JUMP)
                } else {
                    self.code.emit(Op::ForEach, end.base, 0, end.variables as i32)
                };
                self.code.fix_line(end.line);
                let back = if end.numeric { step } else { self.code.jump() };
                self.code.patch(back, end.prepare + 1);
                self.close_pair(Token::End, Token::For, end.start)?;
                self.leave_block();
                Ok(())
            }
            Statement::Local(variables) => {
                let count = self.count;
                self.adjust(variables, count)?;
                self.code.activate_locals(variables as usize);
                Ok(())
            }
            Statement::LocalFunction(variable) => {
                self.code.store(&variable, &mut self.e)?;
                let pc = self.code.pc() as u32;
                let f = self.code.f();
                let index = f.active[f.visible - 1] as usize;
                f.proto.locals[index].start = pc;
                Ok(())
            }
            Statement::Function(variable, line) => {
                self.code.store(&variable, &mut self.e)?;
                self.code.fix_line(line);
                Ok(())
            }
            Statement::Call => {
                if let Place::Call(pc) = self.e.place {
                    self.code.f().proto.code[pc as usize].c = 1;
                    return Ok(());
                }
                self.targets(Vec::new())
            }
            Statement::Targets(targets) => {
                if let Place::Local(register) = self.e.place {
                    return self.avoid_conflict(targets, register);
                }
                self.targets(targets)
            }
            Statement::Values(targets) => self.assign(targets),
            Statement::Return => self.finish_return(),
        }
    }

    /// Starts a statement, based on its first token.
    fn begin(&mut self) -> Done {
        let line = self.code.lexer.line;
        match self.token() {
            Token::If => {
                self.advance()?;
                self.read_condition(Statement::If(line, NO_JUMP));
                Ok(())
            }
            Token::While => {
                self.advance()?;
                let start = self.code.label();
                self.read_condition(Statement::While(line, start));
                Ok(())
            }
            Token::Do => {
                self.advance()?;
                self.block(Statement::Do(line))
            }
            Token::For => self.begin_for(line),
            Token::Repeat => {
                let start = self.code.label();
                self.enter_block(true);
                self.enter_block(false);
                self.advance()?;
                self.then(Statement::Repeat(line, start));
                self.chunk_inside()
            }
            Token::Function => {
                self.advance()?;
                let name = self.name()?;
                self.e = self.code.variable(name)?;
                while self.token() == Token::Char(b'.') {
                    self.name_field()?;
                }
                let is_method = self.token() == Token::Char(b':');
                if is_method {
                    self.name_field()?;
                }
                let variable = self.e;
                self.then(Statement::Function(variable, line));
                self.function(line, is_method)
            }
            Token::Local => {
                self.advance()?;
                if self.accept(Token::Function)? {
                    return self.local_function();
                }
                let mut variables = 0;
                loop {
                    let name = self.name()?;
                    self.code.declare(name)?;
                    variables += 1;
                    if !self.accept(Token::Char(b','))? {
                        break;
                    }
                }
                self.then(Statement::Local(variables));
                if self.accept(Token::Char(b'='))? {
                    self.expressions();
                } else {
                    self.e = Place::Void.into();
                    self.count = 0;
                }
                Ok(())
            }
            Token::Return => {
                self.advance()?;
                if self.block_ends() || self.token() == Token::Char(b';') {
                    self.code.emit(Op::Return, 0, 1, 0);
                    return Ok(());
                }
                self.then(Statement::Return);
                self.expressions();
                Ok(())
            }
            Token::Break => {
                self.advance()?;
                self.break_out()
            }
            _ => {
                self.then(Statement::Call);
                self.primary()
            }
        }
    }

    fn local_function(&mut self) -> Done {
        let name = self.name()?;
        self.code.declare(name)?;
        let variable = Place::Local(self.code.f().free as u8).into();
        self.code.reserve(1)?;
        self.code.activate_locals(1);
        self.then(Statement::LocalFunction(variable));
        let line = self.code.lexer.line;
        self.function(line, false)
    }

    fn finish_return(&mut self) -> Done {
        let visible = self.code.f().visible as u32;
        let (first, count) = if self.e.is_open() {
            self.code.set_results(&mut self.e, -1)?;
            if let (Place::Call(pc), 1) = (self.e.place, self.count) {
                self.code.f().proto.code[pc as usize].op = Op::TailCall;
            }
            (visible, 0)
        } else if self.count == 1 {
            (self.code.put_anywhere(&mut self.e)? as u32, 2)
        } else {
            self.code.put_next(&mut self.e)?;
            (visible, self.count + 1)
        };
        self.code.emit(Op::Return, first, count, 0);
        Ok(())
    }

    fn break_out(&mut self) -> Done {
        let mut captured = false;
        let f = self.code.f();
        let Some(at) = f.blocks.iter().rposition(|block| {
            captured |= !block.is_loop && block.captured;
            block.is_loop
        }) else {
            return self.code.lexer.unexpected(b"no loop to break");
        };
        let locals = f.blocks[at].locals as u32;
        if captured {
            self.code.emit(Op::Close, locals, 0, 0);
        }
        let jump = self.code.jump();
        let mut breaks = self.code.f().blocks[at].breaks;
        self.code.join(&mut breaks, jump);
        self.code.f().blocks[at].breaks = breaks;
        Ok(())
    }

    fn begin_for(&mut self, line: u32) -> Done {
        self.enter_block(true);
        self.advance()?;
        let first = self.name()?;
        let base = self.code.f().free;
        match self.token() {
            Token::Char(b'=') => {
                for name in [&b"(for index)"[..], b"(for limit)", b"(for step)"] {
                    let name = self.code.lexer.heap.string(name)?;
                    self.code.declare(name)?;
                }
                self.code.declare(first)?;
                self.advance()?;
                self.then(Statement::Numeric(line, base, 0));
                self.steps.push(Step::Expression(0));
                Ok(())
            }
            Token::Char(b',') | Token::In => {
                for name in [&b"(for generator)"[..], b"(for state)", b"(for control)"] {
                    let name = self.code.lexer.heap.string(name)?;
                    self.code.declare(name)?;
                }
                self.code.declare(first)?;
                let mut variables = 1;
                while self.accept(Token::Char(b','))? {
                    let name = self.name()?;
                    self.code.declare(name)?;
                    variables += 1;
                }
                self.expect(Token::In)?;
                let here = self.code.lexer.line;
                self.then(Statement::General(line, here, base, variables));
                self.expressions();
                Ok(())
            }
            _ => self.code.lexer.unexpected(b"'=' or 'in' expected"),
        }
    }

    fn for_body(&mut self, start: u32, line: u32, base: u32, variables: u32, numeric: bool) -> Done {
        self.code.activate_locals(3);
        self.expect(Token::Do)?;
        let prepare = if numeric { self.code.emit(Op::ForPrepare, base, 0, NO_JUMP) } else { self.code.jump() };
        self.enter_block(false);
        self.code.activate_locals(variables as usize);
        self.code.reserve(variables)?;
        let end = super::statements::ForEnd { line, start, base, variables, prepare, numeric };
        self.then(Statement::ForEnd(end));
        self.chunk_inside()
    }

    /// Adjusts an expression list to the number of variables that it is assigned to.
    fn adjust(&mut self, variables: u32, values: u32) -> Done {
        let mut extra = variables as i32 - values as i32;
        if self.e.is_open() {
            extra = (extra + 1).max(0);
            self.code.set_results(&mut self.e, extra)?;
            if extra > 1 {
                self.code.reserve(extra as u32 - 1)?;
            }
            return Ok(());
        }
        if self.e.place != Place::Void {
            self.code.put_next(&mut self.e)?;
        }
        if extra > 0 {
            let first = self.code.f().free;
            self.code.reserve(extra as u32)?;
            self.code.emit(Op::Nil, first, first + extra as u32 - 1, 0);
        }
        Ok(())
    }

    /// If an earlier target uses the local variable in `register` as its table or key, copies the variable before the
    /// assignment overwrites it.
    fn avoid_conflict(&mut self, mut targets: Vec<Expr>, register: u8) -> Done {
        let copy = self.code.f().free as u8;
        let mut conflict = false;
        for target in &mut targets {
            if let Place::Indexed(table, key) = &mut target.place {
                if *table == register {
                    conflict = true;
                    *table = copy;
                }
                if *key == register as u16 {
                    conflict = true;
                    *key = copy as u16;
                }
            }
        }
        if conflict {
            self.code.emit(Op::Move, copy as u32, register as u32, 0);
            self.code.reserve(1)?;
        }
        self.targets(targets)
    }

    /// Continues an assignment after one of its targets.
    fn targets(&mut self, mut targets: Vec<Expr>) -> Done {
        if !matches!(self.e.place, Place::Local(_) | Place::Upvalue(_) | Place::Global(_) | Place::Indexed(..)) {
            return self.code.lexer.unexpected(b"syntax error");
        }
        targets.push(self.e);
        if self.accept(Token::Char(b','))? {
            let (count, max) = (targets.len(), super::MAX_LEVELS - self.level);
            self.code.limit(self.code.functions.len() - 1, |_| count, max as usize, b"variables in assignment")?;
            self.then(Statement::Targets(targets));
            return self.primary();
        }
        self.expect(Token::Char(b'='))?;
        self.then(Statement::Values(targets));
        self.expressions();
        Ok(())
    }

    fn assign(&mut self, mut targets: Vec<Expr>) -> Done {
        let (variables, values) = (targets.len() as u32, self.count);
        if values == variables {
            self.code.set_one_result(&mut self.e);
            if let Some(last) = targets.pop() {
                self.code.store(&last, &mut self.e)?;
            }
        } else {
            self.adjust(variables, values)?;
            if values > variables {
                self.code.f().free -= values - variables;
            }
        }
        while let Some(target) = targets.pop() {
            let mut value = Place::Register(self.code.f().free as u8 - 1).into();
            self.code.store(&target, &mut value)?;
        }
        Ok(())
    }
}
