//! The lexer, with the same error messages and line numbers as Lua 5.1.

use crate::lua::heap::{Fault, Heap};
use crate::lua::number;
use crate::lua::value::Value;

/// A token type.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Token {
    And,
    Break,
    Do,
    Else,
    ElseIf,
    End,
    False,
    For,
    Function,
    If,
    In,
    Local,
    Nil,
    Not,
    Or,
    Repeat,
    Return,
    Then,
    True,
    Until,
    While,
    Concat,
    Dots,
    Equal,
    GreaterEqual,
    LessEqual,
    NotEqual,
    Number,
    Name,
    String,
    Eof,
    /// Any single-character token.
    Char(u8),
}

/// The spelling of each token, in the order of [`Token`]. Keywords come first.
const TEXTS: [&[u8]; 31] = [
    b"and",
    b"break",
    b"do",
    b"else",
    b"elseif",
    b"end",
    b"false",
    b"for",
    b"function",
    b"if",
    b"in",
    b"local",
    b"nil",
    b"not",
    b"or",
    b"repeat",
    b"return",
    b"then",
    b"true",
    b"until",
    b"while",
    b"..",
    b"...",
    b"==",
    b">=",
    b"<=",
    b"~=",
    b"<number>",
    b"<name>",
    b"<string>",
    b"<eof>",
];

const KEYWORDS: [Token; 21] = [
    Token::And,
    Token::Break,
    Token::Do,
    Token::Else,
    Token::ElseIf,
    Token::End,
    Token::False,
    Token::For,
    Token::Function,
    Token::If,
    Token::In,
    Token::Local,
    Token::Nil,
    Token::Not,
    Token::Or,
    Token::Repeat,
    Token::Return,
    Token::Then,
    Token::True,
    Token::Until,
    Token::While,
];

impl Token {
    /// The token as it appears in error messages.
    pub fn text(self) -> Vec<u8> {
        let index = match self {
            Token::Char(byte) if byte.is_ascii_control() => {
                let mut text = b"char(".to_vec();
                crate::bytes::number::push_i64(&mut text, byte as i64);
                text.push(b')');
                return text;
            }
            Token::Char(byte) => return vec![byte],
            Token::Concat => 21,
            Token::Dots => 22,
            Token::Equal => 23,
            Token::GreaterEqual => 24,
            Token::LessEqual => 25,
            Token::NotEqual => 26,
            Token::Number => 27,
            Token::Name => 28,
            Token::String => 29,
            Token::Eof => 30,
            _ => KEYWORDS.iter().position(|&keyword| keyword == self).unwrap_or(30),
        };
        TEXTS[index].to_vec()
    }
}

/// A compilation failure: a syntax error message, or an exceeded resource limit.
pub(crate) enum Syntax {
    Error(Vec<u8>),
    Fault(Fault),
}

impl From<Fault> for Syntax {
    fn from(fault: Fault) -> Self {
        Syntax::Fault(fault)
    }
}

/// Splits source text into tokens.
pub(crate) struct Lexer<'a> {
    pub heap: &'a mut Heap,
    source: &'a [u8],
    at: usize,
    pub line: u32,
    /// The line of the token before the current one.
    pub last_line: u32,
    pub token: Token,
    /// The current token's number, name or string.
    pub value: Value,
    ahead: Option<(Token, Value)>,
    /// The text of the token read last.
    buffer: Vec<u8>,
    pub chunk: &'a [u8],
}

fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | 9..=13)
}

impl<'a> Lexer<'a> {
    pub fn new(heap: &'a mut Heap, source: &'a [u8], chunk: &'a [u8]) -> Result<Self, Fault> {
        // No token is longer than the source, so the buffer never grows.
        let mut buffer = Vec::new();
        heap.reserve(&mut buffer, source.len())?;
        Ok(Lexer {
            heap,
            source,
            at: 0,
            line: 1,
            last_line: 1,
            token: Token::Eof,
            value: Value::NIL,
            ahead: None,
            buffer,
            chunk,
        })
    }

    /// An error at the current line, near `token` if there is one.
    #[inline]
    pub fn error<T>(&self, message: &[u8], near: Option<Token>) -> Result<T, Syntax> {
        Err(self.syntax(message, near))
    }

    #[cold]
    #[inline(never)]
    fn syntax(&self, message: &[u8], near: Option<Token>) -> Syntax {
        let mut text = self.chunk.to_vec();
        text.push(b':');
        crate::bytes::number::push_i64(&mut text, self.line as i64);
        text.extend_from_slice(b": ");
        text.extend_from_slice(message);
        if let Some(token) = near {
            text.extend_from_slice(b" near '");
            match token {
                Token::Name | Token::String | Token::Number => {
                    text.extend_from_slice(crate::bytes::c_text(crate::lua::excerpt(&self.buffer)))
                }
                _ => text.extend_from_slice(&token.text()),
            }
            text.push(b'\'');
        }
        Syntax::Error(text)
    }

    /// An error near the current token.
    #[inline]
    pub fn unexpected<T>(&self, message: &[u8]) -> Result<T, Syntax> {
        self.error(message, Some(self.token))
    }

    /// Advances to the next token.
    pub fn advance(&mut self) -> Result<(), Syntax> {
        self.last_line = self.line;
        (self.token, self.value) = match self.ahead.take() {
            Some(ahead) => ahead,
            None => self.scan()?,
        };
        Ok(())
    }

    /// Returns the next token without advancing.
    pub fn peek(&mut self) -> Result<Token, Syntax> {
        let ahead = self.scan()?;
        self.ahead = Some(ahead);
        Ok(ahead.0)
    }

    #[inline]
    fn current(&self) -> Option<u8> {
        self.source.get(self.at).copied()
    }

    fn accept(&mut self, byte: u8) -> bool {
        let is = self.current() == Some(byte);
        self.at += is as usize;
        is
    }

    fn save(&mut self) {
        if let Some(byte) = self.current() {
            self.buffer.push(byte);
            self.at += 1;
        }
    }

    fn newline(&mut self) {
        let first = self.current();
        self.at += 1;
        if matches!(self.current(), Some(b'\n' | b'\r')) && self.current() != first {
            self.at += 1;
        }
        self.line += 1;
    }

    fn plain(token: Token) -> Result<(Token, Value), Syntax> {
        Ok((token, Value::NIL))
    }

    fn scan(&mut self) -> Result<(Token, Value), Syntax> {
        self.buffer.clear();
        loop {
            let Some(byte) = self.current() else { return Self::plain(Token::Eof) };
            let token = match byte {
                b'\n' | b'\r' => {
                    self.newline();
                    continue;
                }
                b'-' => {
                    self.at += 1;
                    if !self.accept(b'-') {
                        return Self::plain(Token::Char(b'-'));
                    }
                    if self.accept(b'[') {
                        let level = self.bracket_level();
                        self.buffer.clear();
                        if level >= 0 {
                            self.long_string(level, true)?;
                            self.buffer.clear();
                            continue;
                        }
                    }
                    while !matches!(self.current(), None | Some(b'\n' | b'\r')) {
                        self.at += 1;
                    }
                    continue;
                }
                b'[' => {
                    self.save();
                    let level = self.bracket_level();
                    if level >= 0 {
                        self.long_string(level, false)?;
                        let skip = 2 + level as usize;
                        let text = &self.buffer[skip..self.buffer.len() - skip];
                        return Ok((Token::String, self.heap.string(text)?));
                    }
                    if level != -1 {
                        return self.error(b"invalid long string delimiter", Some(Token::String));
                    }
                    return Self::plain(Token::Char(b'['));
                }
                b'=' | b'<' | b'>' | b'~' => {
                    self.at += 1;
                    if !self.accept(b'=') {
                        return Self::plain(Token::Char(byte));
                    }
                    match byte {
                        b'=' => Token::Equal,
                        b'<' => Token::LessEqual,
                        b'>' => Token::GreaterEqual,
                        _ => Token::NotEqual,
                    }
                }
                b'"' | b'\'' => return self.string(byte),
                b'.' => {
                    self.save();
                    if self.accept(b'.') {
                        if self.accept(b'.') { Token::Dots } else { Token::Concat }
                    } else if self.current().is_some_and(|byte| byte.is_ascii_digit()) {
                        return self.number();
                    } else {
                        Token::Char(b'.')
                    }
                }
                _ if is_space(byte) => {
                    self.at += 1;
                    continue;
                }
                b'0'..=b'9' => return self.number(),
                _ if byte.is_ascii_alphabetic() || byte == b'_' => {
                    while self.current().is_some_and(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
                        self.save();
                    }
                    if let Some(at) = TEXTS[..KEYWORDS.len()].iter().position(|&text| text == self.buffer) {
                        return Self::plain(KEYWORDS[at]);
                    }
                    return Ok((Token::Name, self.heap.string(&self.buffer)?));
                }
                _ => {
                    self.at += 1;
                    Token::Char(byte)
                }
            };
            return Self::plain(token);
        }
    }

    fn number(&mut self) -> Result<(Token, Value), Syntax> {
        while self.current().is_some_and(|byte| byte.is_ascii_digit() || byte == b'.') {
            self.save();
        }
        if matches!(self.current(), Some(b'e' | b'E')) {
            self.save();
            if matches!(self.current(), Some(b'+' | b'-')) {
                self.save();
            }
        }
        while self.current().is_some_and(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
            self.save();
        }
        match number::read(&self.buffer) {
            Some(number) => Ok((Token::Number, Value::number(number))),
            None => self.error(b"malformed number", Some(Token::Number)),
        }
    }

    /// Counts the `=` signs after a bracket. The result is negative if the same bracket does not follow them.
    fn bracket_level(&mut self) -> i32 {
        let mut count = 0;
        let bracket = self.source[self.at - 1];
        while self.current() == Some(b'=') {
            self.save();
            count += 1;
        }
        if self.current() == Some(bracket) { count } else { -count - 1 }
    }

    fn long_string(&mut self, level: i32, comment: bool) -> Result<(), Syntax> {
        self.save();
        if matches!(self.current(), Some(b'\n' | b'\r')) {
            self.newline();
        }
        loop {
            match self.current() {
                None => {
                    let what: &[u8] = if comment { b"unfinished long comment" } else { b"unfinished long string" };
                    return self.error(what, Some(Token::Eof));
                }
                Some(b']') => {
                    self.save();
                    if self.bracket_level() == level {
                        self.save();
                        return Ok(());
                    }
                }
                Some(b'\n' | b'\r') => {
                    self.buffer.push(b'\n');
                    self.newline();
                }
                _ if comment => self.at += 1,
                _ => self.save(),
            }
        }
    }

    fn string(&mut self, quote: u8) -> Result<(Token, Value), Syntax> {
        self.save();
        loop {
            match self.current() {
                None => return self.error(b"unfinished string", Some(Token::Eof)),
                Some(b'\n' | b'\r') => return self.error(b"unfinished string", Some(Token::String)),
                Some(b'\\') => {
                    self.at += 1;
                    let byte = match self.current() {
                        None => continue,
                        Some(b'a') => 7,
                        Some(b'b') => 8,
                        Some(b'f') => 12,
                        Some(b'n') => b'\n',
                        Some(b'r') => b'\r',
                        Some(b't') => b'\t',
                        Some(b'v') => 11,
                        Some(b'\n' | b'\r') => {
                            self.buffer.push(b'\n');
                            self.newline();
                            continue;
                        }
                        Some(digit) if digit.is_ascii_digit() => {
                            let mut code = 0;
                            for _ in 0..3 {
                                let Some(digit) = self.current().filter(u8::is_ascii_digit) else { break };
                                code = code * 10 + (digit - b'0') as u32;
                                self.at += 1;
                            }
                            if code > 255 {
                                return self.error(b"escape sequence too large", Some(Token::String));
                            }
                            self.buffer.push(code as u8);
                            continue;
                        }
                        Some(byte) => byte,
                    };
                    self.buffer.push(byte);
                    self.at += 1;
                }
                Some(byte) => {
                    self.save();
                    if byte == quote {
                        let text = &self.buffer[1..self.buffer.len() - 1];
                        return Ok((Token::String, self.heap.string(text)?));
                    }
                }
            }
        }
    }
}
