//! A single-pass compiler from source text to [`Proto`]s. O(n). This file parses expressions and functions.
//!
//! The parser uses an explicit stack of steps instead of recursion, so nesting uses heap memory. It enforces the same
//! nesting limits as Lua 5.1.

mod code;
mod lexer;
mod statements;

use super::function::{LIST_CHUNK, Op, Proto, pack_size};
use super::heap::{Fault, Heap};
use super::value::Value;
use code::{Builder, Compiler, Expr, Place};
use lexer::{Lexer, Syntax, Token};
use statements::Statement;
use std::rc::Rc;

/// The maximum nesting depth of expressions and blocks, including the enclosing nested C calls.
const MAX_LEVELS: u32 = 200;

/// The precedence of unary operators.
const UNARY_PRECEDENCE: u8 = 8;

#[derive(Clone, Copy, PartialEq)]
enum Binary {
    Arithmetic(Op),
    Concat,
    /// The comparison opcode, and false for the inverted forms `~=`, `>` and `>=`.
    Compare(Op, bool),
    And,
    Or,
}

/// A binary operator with its left and right precedence.
fn binary(token: Token) -> Option<(Binary, u8, u8)> {
    Some(match token {
        Token::Char(b'+') => (Binary::Arithmetic(Op::Add), 6, 6),
        Token::Char(b'-') => (Binary::Arithmetic(Op::Subtract), 6, 6),
        Token::Char(b'*') => (Binary::Arithmetic(Op::Multiply), 7, 7),
        Token::Char(b'/') => (Binary::Arithmetic(Op::Divide), 7, 7),
        Token::Char(b'%') => (Binary::Arithmetic(Op::Modulo), 7, 7),
        Token::Char(b'^') => (Binary::Arithmetic(Op::Power), 10, 9),
        Token::Concat => (Binary::Concat, 5, 4),
        Token::NotEqual => (Binary::Compare(Op::Equal, false), 3, 3),
        Token::Equal => (Binary::Compare(Op::Equal, true), 3, 3),
        Token::Char(b'<') => (Binary::Compare(Op::Less, true), 3, 3),
        Token::LessEqual => (Binary::Compare(Op::LessEqual, true), 3, 3),
        Token::Char(b'>') => (Binary::Compare(Op::Less, false), 3, 3),
        Token::GreaterEqual => (Binary::Compare(Op::LessEqual, false), 3, 3),
        Token::And => (Binary::And, 2, 2),
        Token::Or => (Binary::Or, 1, 1),
        _ => return None,
    })
}

/// The state of a table constructor that is being parsed.
struct Constructor {
    register: u8,
    pc: i32,
    line: u32,
    /// The number of items without a key (`items`) and with a key (`fields`).
    items: u32,
    fields: u32,
    /// Items in registers that no instruction has stored yet.
    pending: u32,
    /// The last item without a key.
    last: Expr,
}

/// A pending parser action: something to parse, or a continuation for the expression that was just parsed.
enum Step {
    /// Parse an expression whose operators have a higher precedence than this.
    Expression(u8),
    Unary(Op),
    Operators(u8),
    Binary(Binary, Expr),
    /// Parse the field accesses and calls that follow a name or a parenthesized expression.
    Suffix,
    Parenthesis(u32),
    Index(Expr),
    /// Finish a call: the function's register, the line, and whether the arguments are in parentheses.
    Arguments(u8, u32, bool),
    /// Continue an expression list that has this many expressions so far.
    List(u32),
    Constructor(Constructor),
    /// Continue after a key in brackets.
    Key(Constructor),
    /// Store a field's value: the key operand, and the first free register to restore afterwards.
    Field(Constructor, u16, u32),
    Item(Constructor),
    /// Expect the `end` of the function that began on this line.
    FunctionEnd(u32),
    Statement(Statement),
}

/// The state of one compilation.
struct Parser<'a> {
    code: Compiler<'a>,
    steps: Vec<Step>,
    /// The most recently parsed expression.
    e: Expr,
    /// The length of the most recently parsed expression list.
    count: u32,
    level: u32,
}

/// The buffer sizes that limit a chunk's name in syntax errors and in runtime errors.
const SYNTAX_CHUNK_NAME_SIZE: usize = 80;
const CHUNK_NAME_SIZE: usize = 60;

/// Formats a chunk name for errors, like `luaO_chunkid`: `@file` and `=text` lose their prefix, and source code is
/// shown by its first line.
fn short_name(name: &[u8], size: usize) -> Vec<u8> {
    match name.first() {
        Some(b'=') => name[1..].iter().copied().take(size - 1).collect(),
        Some(b'@') => {
            let name = &name[1..];
            match name.len().checked_sub(size - 8) {
                Some(cut) if cut > 0 => [b"...", &name[cut..]].concat(),
                _ => name.to_vec(),
            }
        }
        _ => {
            let line = name.iter().position(|byte| matches!(byte, b'\n' | b'\r')).unwrap_or(name.len());
            let shown = line.min(size - 17);
            let rest: &[u8] = if shown < name.len() { b"..." } else { b"" };
            [b"[string \"", &name[..shown], rest, b"\"]"].concat()
        }
    }
}

/// Compiles a chunk called `name`. `depth` is the current depth of nested C calls. The error is a syntax error message
/// or a fault.
pub(super) fn compile(
    heap: &mut Heap,
    source: &[u8],
    name: &[u8],
    depth: u32,
) -> Result<Rc<Proto>, Result<Vec<u8>, Fault>> {
    let chunk = short_name(name, SYNTAX_CHUNK_NAME_SIZE);
    heap.work(source.len()).map_err(Err)?;
    let lexer = Lexer::new(heap, source, &chunk).map_err(Err)?;
    let code = Compiler { lexer, functions: Vec::new() };
    let mut parser = Parser { code, steps: Vec::new(), e: Place::Void.into(), count: 0, level: depth };
    parser.chunk(name).map_err(|syntax| match syntax {
        Syntax::Error(text) => Ok(text),
        Syntax::Fault(fault) => Err(fault),
    })
}

type Done = Result<(), Syntax>;

impl Parser<'_> {
    fn chunk(&mut self, name: &[u8]) -> Result<Rc<Proto>, Syntax> {
        let source = super::excerpt(name);
        self.code.lexer.heap.take(source.len())?;
        let mut main = Builder::new(0, short_name(name, CHUNK_NAME_SIZE).into(), source.into());
        main.proto.is_vararg = true;
        self.code.functions.push(main);
        self.code.lexer.advance()?;
        self.enter()?;
        self.steps.push(Step::Statement(Statement::Chunk));
        while let Some(step) = self.steps.pop() {
            self.code.make_room()?;
            self.perform(step)?;
        }
        self.check(Token::Eof)?;
        let (proto, _) = self.close()?;
        Ok(Rc::new(proto))
    }

    fn token(&self) -> Token {
        self.code.lexer.token
    }

    fn advance(&mut self) -> Done {
        self.code.make_room()?;
        self.code.lexer.advance()
    }

    fn accept(&mut self, token: Token) -> Result<bool, Syntax> {
        let is = self.token() == token;
        if is {
            self.advance()?;
        }
        Ok(is)
    }

    fn check(&mut self, token: Token) -> Done {
        if self.token() == token {
            return Ok(());
        }
        let mut text = vec![b'\''];
        text.extend_from_slice(&token.text());
        text.extend_from_slice(b"' expected");
        self.code.lexer.unexpected(&text)
    }

    fn expect(&mut self, token: Token) -> Done {
        self.check(token)?;
        self.advance()
    }

    /// Expects the token `close`, which matches the token `open` on `line`.
    fn close_pair(&mut self, close: Token, open: Token, line: u32) -> Done {
        if self.accept(close)? {
            return Ok(());
        }
        if line == self.code.lexer.line {
            return self.check(close);
        }
        let mut text = vec![b'\''];
        text.extend_from_slice(&close.text());
        text.extend_from_slice(b"' expected (to close '");
        text.extend_from_slice(&open.text());
        text.extend_from_slice(b"' at line ");
        crate::bytes::number::push_i64(&mut text, line as i64);
        text.push(b')');
        self.code.lexer.unexpected(&text)
    }

    fn name(&mut self) -> Result<Value, Syntax> {
        self.check(Token::Name)?;
        let name = self.code.lexer.value;
        self.advance()?;
        Ok(name)
    }

    fn name_constant(&mut self) -> Result<Expr, Syntax> {
        let name = self.name()?;
        Ok(Place::Constant(self.code.constant(name)?).into())
    }

    fn enter(&mut self) -> Done {
        self.level += 1;
        if self.level > MAX_LEVELS {
            return self.code.lexer.error(b"chunk has too many syntax levels", None);
        }
        Ok(())
    }

    fn perform(&mut self, step: Step) -> Done {
        match step {
            Step::Expression(limit) => self.expression(limit),
            Step::Unary(op) => {
                let mut e = self.e;
                match op {
                    Op::Not => self.code.negate_truth(&mut e)?,
                    _ => {
                        if op == Op::Length || e.numeral().is_none() {
                            self.code.put_anywhere(&mut e)?;
                        }
                        self.code.arithmetic(op, &mut e, &mut Place::Number(0.0).into())?;
                    }
                }
                self.e = e;
                Ok(())
            }
            Step::Operators(limit) => self.operators(limit),
            Step::Binary(operator, left) => self.join(operator, left),
            Step::Suffix => self.suffix(),
            Step::Parenthesis(line) => {
                self.close_pair(Token::Char(b')'), Token::Char(b'('), line)?;
                self.code.discharge(&mut self.e);
                self.steps.push(Step::Suffix);
                Ok(())
            }
            Step::Index(mut table) => {
                self.code.resolve_value(&mut self.e)?;
                self.expect(Token::Char(b']'))?;
                self.code.index(&mut table, &mut self.e)?;
                self.e = table;
                self.steps.push(Step::Suffix);
                Ok(())
            }
            Step::Arguments(function, line, closes) => {
                if closes {
                    if self.e.is_open() {
                        self.code.set_results(&mut self.e, -1)?;
                    }
                    self.close_pair(Token::Char(b')'), Token::Char(b'('), line)?;
                }
                self.call(function, line)
            }
            Step::List(count) => {
                if self.accept(Token::Char(b','))? {
                    self.code.put_next(&mut self.e)?;
                    self.steps.push(Step::List(count + 1));
                    self.steps.push(Step::Expression(0));
                } else {
                    self.count = count;
                }
                Ok(())
            }
            Step::Constructor(constructor) => self.item(constructor),
            Step::Key(constructor) => {
                self.code.resolve_value(&mut self.e)?;
                self.expect(Token::Char(b']'))?;
                let key = self.e;
                self.field(constructor, key)
            }
            Step::Field(constructor, key, free) => {
                let from = self.code.operand(&mut self.e)?;
                self.code.emit(Op::SetTable, constructor.register as u32, key as u32, from as i32);
                self.code.f().free = free;
                self.item_end(constructor)
            }
            Step::Item(mut constructor) => {
                constructor.last = self.e;
                self.item_end(constructor)
            }
            Step::FunctionEnd(line) => self.function_end(line),
            Step::Statement(statement) => self.statement(statement),
        }
    }

    fn expressions(&mut self) {
        self.steps.push(Step::List(1));
        self.steps.push(Step::Expression(0));
    }

    fn expression(&mut self, limit: u8) -> Done {
        self.enter()?;
        self.steps.push(Step::Operators(limit));
        let unary = match self.token() {
            Token::Not => Op::Not,
            Token::Char(b'-') => Op::Negate,
            Token::Char(b'#') => Op::Length,
            _ => return self.simple(),
        };
        self.advance()?;
        self.steps.push(Step::Unary(unary));
        self.steps.push(Step::Expression(UNARY_PRECEDENCE));
        Ok(())
    }

    fn operators(&mut self, limit: u8) -> Done {
        let Some((operator, _, right)) = binary(self.token()).filter(|&(_, left, _)| left > limit) else {
            self.level -= 1;
            return Ok(());
        };
        self.advance()?;
        let mut left = self.e;
        match operator {
            Binary::And => self.code.go_if_true(&mut left)?,
            Binary::Or => self.code.go_if_false(&mut left)?,
            Binary::Concat => self.code.put_next(&mut left)?,
            Binary::Arithmetic(_) if left.numeral().is_some() => {}
            _ => {
                self.code.operand(&mut left)?;
            }
        }
        self.steps.push(Step::Operators(limit));
        self.steps.push(Step::Binary(operator, left));
        self.steps.push(Step::Expression(right));
        Ok(())
    }

    fn join(&mut self, operator: Binary, mut left: Expr) -> Done {
        let mut right = self.e;
        match operator {
            Binary::And => {
                self.code.discharge(&mut right);
                self.code.join(&mut right.when_false, left.when_false);
                left = right;
            }
            Binary::Or => {
                self.code.discharge(&mut right);
                self.code.join(&mut right.when_true, left.when_true);
                left = right;
            }
            Binary::Concat => self.code.concat(&mut left, &mut right)?,
            Binary::Arithmetic(op) => self.code.arithmetic(op, &mut left, &mut right)?,
            Binary::Compare(op, condition) => self.code.compare(op, condition, &mut left, &mut right)?,
        }
        self.e = left;
        Ok(())
    }

    fn simple(&mut self) -> Done {
        let value = self.code.lexer.value;
        self.e = match self.token() {
            Token::Number => Place::Number(value.raw_number()),
            Token::String => Place::Constant(self.code.constant(value)?),
            Token::Nil => Place::Nil,
            Token::True => Place::True,
            Token::False => Place::False,
            Token::Dots => {
                if !self.code.f().proto.is_vararg {
                    return self.code.lexer.unexpected(b"cannot use '...' outside a vararg function");
                }
                self.code.f().proto.needs_arg = false;
                Place::Vararg(self.code.emit(Op::Vararg, 0, 1, 0))
            }
            Token::Char(b'{') => return self.constructor(),
            Token::Function => {
                self.advance()?;
                let line = self.code.lexer.line;
                return self.function(line, false);
            }
            _ => return self.primary(),
        }
        .into();
        self.advance()
    }

    /// Parses a name or a parenthesized expression, and its suffixes.
    fn primary(&mut self) -> Done {
        match self.token() {
            Token::Name => {
                let name = self.name()?;
                self.e = self.code.variable(name)?;
                self.steps.push(Step::Suffix);
                Ok(())
            }
            Token::Char(b'(') => {
                let line = self.code.lexer.line;
                self.advance()?;
                self.steps.push(Step::Parenthesis(line));
                self.steps.push(Step::Expression(0));
                Ok(())
            }
            _ => self.code.lexer.unexpected(b"unexpected symbol"),
        }
    }

    fn suffix(&mut self) -> Done {
        loop {
            match self.token() {
                Token::Char(b'.') => self.name_field()?,
                Token::Char(b'[') => {
                    self.code.put_anywhere(&mut self.e)?;
                    self.advance()?;
                    self.steps.push(Step::Index(self.e));
                    self.steps.push(Step::Expression(0));
                    return Ok(());
                }
                Token::Char(b':') => {
                    self.advance()?;
                    let mut name = self.name_constant()?;
                    self.code.method(&mut self.e, &mut name)?;
                    return self.arguments();
                }
                Token::Char(b'(' | b'{') | Token::String => {
                    self.code.put_next(&mut self.e)?;
                    return self.arguments();
                }
                _ => return Ok(()),
            }
        }
    }

    /// `.name`
    fn name_field(&mut self) -> Done {
        self.code.put_anywhere(&mut self.e)?;
        self.advance()?;
        let mut name = self.name_constant()?;
        self.code.index(&mut self.e, &mut name)
    }

    fn arguments(&mut self) -> Done {
        let line = self.code.lexer.line;
        let Place::Register(function) = self.e.place else { return Ok(()) };
        match self.token() {
            Token::Char(b'(') => {
                if line != self.code.lexer.last_line {
                    return self.code.lexer.unexpected(b"ambiguous syntax (function call x new statement)");
                }
                self.advance()?;
                self.steps.push(Step::Arguments(function, line, true));
                if self.token() == Token::Char(b')') {
                    self.e = Place::Void.into();
                } else {
                    self.expressions();
                }
                Ok(())
            }
            Token::Char(b'{') => {
                self.steps.push(Step::Arguments(function, line, false));
                self.constructor()
            }
            Token::String => {
                self.e = Place::Constant(self.code.constant(self.code.lexer.value)?).into();
                self.advance()?;
                self.call(function, line)
            }
            _ => self.code.lexer.unexpected(b"function arguments expected"),
        }
    }

    fn call(&mut self, function: u8, line: u32) -> Done {
        let count = if self.e.is_open() {
            0
        } else {
            if self.e.place != Place::Void {
                self.code.put_next(&mut self.e)?;
            }
            self.code.f().free - function as u32
        };
        self.e = Place::Call(self.code.emit(Op::Call, function as u32, count, 2)).into();
        self.code.fix_line(line);
        self.code.f().free = function as u32 + 1;
        self.steps.push(Step::Suffix);
        Ok(())
    }

    fn constructor(&mut self) -> Done {
        let line = self.code.lexer.line;
        let pc = self.code.emit(Op::NewTable, 0, 0, 0);
        let mut table = Place::Open(pc).into();
        self.code.put_next(&mut table)?;
        let register = self.code.f().free as u8 - 1;
        self.expect(Token::Char(b'{'))?;
        let last = Place::Void.into();
        self.item(Constructor { register, pc, line, items: 0, fields: 0, pending: 0, last })
    }

    /// Parses the next item of a constructor, or its end.
    fn item(&mut self, mut constructor: Constructor) -> Done {
        if self.token() == Token::Char(b'}') {
            return self.constructor_end(constructor);
        }
        // Another item follows, so the previous one yields a single value and can go into its register.
        if constructor.last.place != Place::Void {
            self.code.put_next(&mut constructor.last)?;
            constructor.last = Place::Void.into();
            if constructor.pending == LIST_CHUNK {
                self.code.set_list(constructor.register, constructor.items, LIST_CHUNK as i32);
                constructor.pending = 0;
            }
        }
        match self.token() {
            Token::Char(b'[') => {
                self.advance()?;
                self.steps.push(Step::Key(constructor));
                self.steps.push(Step::Expression(0));
                return Ok(());
            }
            Token::Name if self.code.lexer.peek()? == Token::Char(b'=') => {
                let key = self.name_constant()?;
                return self.field(constructor, key);
            }
            _ => {}
        }
        constructor.items += 1;
        constructor.pending += 1;
        self.steps.push(Step::Item(constructor));
        self.steps.push(Step::Expression(0));
        Ok(())
    }

    fn field(&mut self, mut constructor: Constructor, mut key: Expr) -> Done {
        // The registers of a key in brackets are free again after the field.
        let free = constructor.register as u32 + 1 + constructor.pending;
        constructor.fields += 1;
        self.expect(Token::Char(b'='))?;
        let key = self.code.operand(&mut key)?;
        self.steps.push(Step::Field(constructor, key, free));
        self.steps.push(Step::Expression(0));
        Ok(())
    }

    fn item_end(&mut self, constructor: Constructor) -> Done {
        if self.accept(Token::Char(b','))? || self.accept(Token::Char(b';'))? {
            self.steps.push(Step::Constructor(constructor));
            return Ok(());
        }
        self.constructor_end(constructor)
    }

    fn constructor_end(&mut self, mut constructor: Constructor) -> Done {
        self.close_pair(Token::Char(b'}'), Token::Char(b'{'), constructor.line)?;
        let Constructor { register, items, pending, .. } = constructor;
        if pending > 0 {
            let mut last = constructor.last;
            if last.is_open() {
                self.code.set_results(&mut last, -1)?;
                self.code.set_list(register, items, -1);
                // The last item yields an unknown number of values, so exclude it from the size hint.
                constructor.items -= 1;
            } else {
                if last.place != Place::Void {
                    self.code.put_next(&mut last)?;
                }
                self.code.set_list(register, items, pending as i32);
            }
        }
        let code = &mut self.code.f().proto.code[constructor.pc as usize];
        code.b = pack_size(constructor.items) as u16;
        code.c = pack_size(constructor.fields) as i32;
        self.e = Place::Register(register).into();
        Ok(())
    }

    /// Parses the parameters and body of a function, after the `function` keyword and any name.
    fn function(&mut self, line: u32, is_method: bool) -> Done {
        let (chunk, source) = (self.code.f().proto.chunk.clone(), self.code.f().proto.source.clone());
        self.code.functions.push(Builder::new(line, chunk, source));
        self.expect(Token::Char(b'('))?;
        let mut count = 0;
        if is_method {
            let name = self.code.lexer.heap.string(b"self")?;
            self.code.declare(name)?;
            self.code.activate_locals(1);
        }
        if self.token() != Token::Char(b')') {
            loop {
                match self.token() {
                    Token::Name => {
                        let name = self.name()?;
                        self.code.declare(name)?;
                        count += 1;
                    }
                    Token::Dots => {
                        self.advance()?;
                        let name = self.code.lexer.heap.string(b"arg")?;
                        self.code.declare(name)?;
                        count += 1;
                        let proto = &mut self.code.f().proto;
                        proto.is_vararg = true;
                        proto.needs_arg = true;
                        break;
                    }
                    _ => return self.code.lexer.unexpected(b"<name> or '...' expected"),
                }
                if !self.accept(Token::Char(b','))? {
                    break;
                }
            }
        }
        self.code.activate_locals(count);
        let f = self.code.f();
        let visible = f.visible;
        f.proto.parameters = visible as u8 - f.proto.is_vararg as u8;
        self.code.reserve(visible as u32)?;
        self.expect(Token::Char(b')'))?;
        self.steps.push(Step::FunctionEnd(line));
        self.enter()?;
        self.steps.push(Step::Statement(Statement::Chunk));
        Ok(())
    }

    fn close(&mut self) -> Result<(Proto, Vec<(bool, u8)>), Syntax> {
        self.code.deactivate_locals(0);
        self.code.emit(Op::Return, 0, 1, 0);
        let Some(builder) = self.code.functions.pop() else { return Err(Syntax::Fault(Fault::Raised)) };
        let mut proto = builder.proto;
        proto.code.shrink_to_fit();
        proto.lines.shrink_to_fit();
        self.code.lexer.heap.uncharge(builder.charged);
        self.code.lexer.heap.adopt(proto.size())?;
        // Specialize lookups with a constant short string key, which are the most common ones.
        for code in &mut proto.code {
            if code.op == Op::GetTable && code.c >= 256 && proto.constants[code.c as usize - 256].is_short() {
                code.op = Op::GetField;
                code.c -= 256;
            }
        }
        Ok((proto, builder.captures))
    }

    fn function_end(&mut self, line: u32) -> Done {
        self.close_pair(Token::End, Token::Function, line)?;
        let (proto, captures) = self.close()?;
        let parent = self.code.functions.len() - 1;
        let f = &mut self.code.functions[parent];
        self.code.lexer.heap.reserve(&mut f.proto.protos, 1)?;
        f.proto.protos.push(Rc::new(proto));
        let index = f.proto.protos.len() as i32 - 1;
        self.e = Place::Open(self.code.emit(Op::Closure, 0, captures.len() as u32, index)).into();
        for (is_local, index) in captures {
            let op = if is_local { Op::Move } else { Op::GetUpvalue };
            self.code.emit(op, 0, index as u32, 0);
        }
        Ok(())
    }
}
