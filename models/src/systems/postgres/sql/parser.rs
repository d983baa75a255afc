//! A recursive-descent SQL parser. Its functions return `None` on a syntax error.

use super::lexer::{Token, tokens};
use super::{
    Body, Column, Expr, Isolation, Item, Locking, Name, OnConflict, Operator, Query, Select, Statement,
    WaitPolicy,
};
use crate::systems::postgres::locks::Strength;
use crate::systems::postgres::value::Value;

/// Parses one statement with an optional trailing semicolon.
pub(in crate::systems::postgres) fn parse(sql: &str) -> Option<Statement> {
    let mut parser = Parser { tokens: tokens(sql)?, at: 0 };
    let statement = parser.statement()?;
    parser.accepts_sign(";");
    (parser.at == parser.tokens.len()).then_some(statement)
}

struct Parser {
    tokens: Vec<Token>,
    at: usize,
}

/// Token helpers.
impl Parser {
    fn next(&mut self) -> Option<Token> {
        let token = self.tokens.get(self.at).cloned();
        self.at += 1;
        token
    }

    fn name(&mut self) -> Option<Name> {
        match self.next()? {
            Token::Word(word) => Some(word.into()),
            _ => None,
        }
    }

    fn text(&mut self) -> Option<Name> {
        match self.next()? {
            Token::Text(text) => Some(text.into()),
            _ => None,
        }
    }

    /// Consumes the space-separated `words` if they come next, and returns whether it did.
    fn accepts(&mut self, words: &str) -> bool {
        let words: Vec<&str> = words.split(' ').collect();
        let is_word = |(index, word): (usize, &&str)| matches!(self.tokens.get(self.at + index), Some(Token::Word(found)) if found == word);
        let is_there = words.iter().enumerate().all(is_word);
        self.at += if is_there { words.len() } else { 0 };
        is_there
    }

    fn accepts_sign(&mut self, sign: &str) -> bool {
        let is_there = matches!(self.tokens.get(self.at), Some(Token::Sign(found)) if *found == sign);
        self.at += usize::from(is_there);
        is_there
    }

    fn expect(&mut self, words: &str) -> Option<()> {
        self.accepts(words).then_some(())
    }

    fn expect_sign(&mut self, sign: &str) -> Option<()> {
        self.accepts_sign(sign).then_some(())
    }

    /// Parses a non-empty comma-separated list.
    fn list<T>(&mut self, mut one: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut all = vec![one(self)?];
        while self.accepts_sign(",") {
            all.push(one(self)?);
        }
        Some(all)
    }

    fn in_parentheses<T>(&mut self, inside: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        self.expect_sign("(")?;
        let found = inside(self)?;
        self.expect_sign(")")?;
        Some(found)
    }
}

/// Statements.
impl Parser {
    fn statement(&mut self) -> Option<Statement> {
        Some(if self.accepts("begin") {
            Statement::Begin(self.isolation())
        } else if self.accepts("prepare transaction") {
            Statement::Prepare(self.text()?)
        } else if self.accepts("commit prepared") {
            Statement::EndPrepared { name: self.text()?, is_committed: true }
        } else if self.accepts("rollback prepared") {
            Statement::EndPrepared { name: self.text()?, is_committed: false }
        } else if self.accepts("commit") {
            Statement::Commit
        } else if self.accepts("rollback to") {
            self.accepts("savepoint");
            Statement::RollbackTo(self.name()?)
        } else if self.accepts("rollback") {
            Statement::Rollback
        } else if self.accepts("savepoint") {
            Statement::Savepoint(self.name()?)
        } else if self.accepts("release") {
            self.accepts("savepoint");
            Statement::Release(self.name()?)
        } else if self.accepts("set") {
            self.accepts("session");
            let name = self.name()?;
            if !self.accepts("to") {
                self.expect_sign("=")?;
            }
            Statement::Set { name, value: self.setting()? }
        } else if self.accepts("discard all") {
            Statement::Discard
        } else if self.accepts("create table") {
            let name = self.name()?;
            Statement::CreateTable { name, columns: self.in_parentheses(|parser| parser.list(Self::column))? }
        } else if self.accepts("create sequence") {
            Statement::CreateSequence(self.name()?)
        } else {
            Statement::Query(self.query()?)
        })
    }

    fn isolation(&mut self) -> Option<Isolation> {
        if self.accepts("isolation level repeatable read") {
            Some(Isolation::RepeatableRead)
        } else if self.accepts("isolation level serializable") {
            Some(Isolation::Serializable)
        } else {
            self.accepts("isolation level read committed").then_some(Isolation::ReadCommitted)
        }
    }

    /// Parses a setting value. A duration is in milliseconds unless it has a unit, as in `'2s'`.
    fn setting(&mut self) -> Option<Value> {
        Some(match self.next()? {
            Token::Number(number) => Value::Int(number),
            Token::Text(text) => match interval(&text) {
                Some(ns) => Value::Int(ns / 1_000_000),
                None => Value::from(text.as_str()),
            },
            Token::Word(word) => Value::from(word.as_str()),
            _ => return None,
        })
    }

    fn column(&mut self) -> Option<Column> {
        let (name, _type) = (self.name()?, self.name()?);
        Some(Column { name, is_unique: self.accepts("primary key") || self.accepts("unique") })
    }

    fn query(&mut self) -> Option<Query> {
        let with = if self.accepts("with") { self.list(Self::with)? } else { Vec::new() };
        let body = if self.accepts("insert into") {
            self.insert()?
        } else if self.accepts("update") {
            self.update()?
        } else if self.accepts("delete from") {
            let (table, filter) = (self.name()?, self.filter()?);
            Body::Delete { table, filter, returning: self.returning()? }
        } else {
            Body::Select(self.select()?)
        };
        Some(Query { with, body })
    }

    fn with(&mut self) -> Option<(Name, Select)> {
        let name = self.name()?;
        self.expect("as")?;
        self.accepts("materialized");
        Some((name, self.in_parentheses(Self::select)?))
    }

    fn insert(&mut self) -> Option<Body> {
        let table = self.name()?;
        let columns = self.in_parentheses(|parser| parser.list(Self::name))?;
        self.expect("values")?;
        let rows = self.list(|parser| parser.in_parentheses(|parser| parser.list(Self::expr)))?;
        let on_conflict = if self.accepts("on conflict") {
            if self.accepts_sign("(") {
                self.list(Self::name)?;
                self.expect_sign(")")?;
            }
            if self.accepts("do nothing") {
                OnConflict::Nothing
            } else {
                self.expect("do update set")?;
                OnConflict::Update { set: self.list(Self::assignment)?, filter: self.filter()? }
            }
        } else {
            OnConflict::Fail
        };
        Some(Body::Insert { table, columns, rows, on_conflict, returning: self.returning()? })
    }

    fn update(&mut self) -> Option<Body> {
        let table = self.name()?;
        self.expect("set")?;
        let set = self.list(Self::assignment)?;
        let from = if self.accepts("from") { Some(self.name()?) } else { None };
        Some(Body::Update { table, set, from, filter: self.filter()?, returning: self.returning()? })
    }

    fn assignment(&mut self) -> Option<(Name, Expr)> {
        let column = self.name()?;
        self.expect_sign("=")?;
        Some((column, self.expr()?))
    }

    fn filter(&mut self) -> Option<Option<Expr>> {
        if self.accepts("where") { self.expr().map(Some) } else { Some(None) }
    }

    fn returning(&mut self) -> Option<Vec<Item>> {
        if self.accepts("returning") { self.list(Self::item) } else { Some(Vec::new()) }
    }

    fn select(&mut self) -> Option<Select> {
        self.expect("select")?;
        let items = self.list(Self::item)?;
        let from = if self.accepts("from") { Some(self.name()?) } else { None };
        let filter = self.filter()?;
        let order_by = if self.accepts("order by") { Some(self.name()?) } else { None };
        let limit = match self.accepts("limit").then(|| self.next()) {
            None => None,
            Some(Some(Token::Number(limit))) => Some(usize::try_from(limit).ok()?),
            Some(_) => return None,
        };
        let locking = if self.accepts("for") { Some(self.locking()?) } else { None };
        Some(Select { items, from, filter, order_by, limit, locking })
    }

    fn locking(&mut self) -> Option<Locking> {
        let strengths = [
            ("update", Strength::Update),
            ("no key update", Strength::NoKeyUpdate),
            ("share", Strength::Share),
            ("key share", Strength::KeyShare),
        ];
        let (_, strength) = strengths.into_iter().find(|(words, _)| self.accepts(words))?;
        let wait_policy = if self.accepts("nowait") {
            WaitPolicy::Fails
        } else if self.accepts("skip locked") {
            WaitPolicy::Skips
        } else {
            WaitPolicy::Waits
        };
        Some(Locking { strength, wait_policy })
    }

    fn item(&mut self) -> Option<Item> {
        if self.accepts_sign("*") {
            return Some(Item::All);
        }
        let expr = self.expr()?;
        let own = match &expr {
            Expr::Column { column, .. } => column.clone(),
            Expr::Call(function, _) => function.clone(),
            _ => "?column?".into(),
        };
        let name = if self.accepts("as") { self.name()? } else { own };
        Some(Item::Expr(expr, name))
    }
}

/// Expressions, from lowest to highest precedence.
impl Parser {
    fn expr(&mut self) -> Option<Expr> {
        self.left_to_right(Self::conjunction, |parser| parser.accepts("or").then_some(Operator::Or))
    }

    fn conjunction(&mut self) -> Option<Expr> {
        self.left_to_right(Self::negation, |parser| parser.accepts("and").then_some(Operator::And))
    }

    fn negation(&mut self) -> Option<Expr> {
        if self.accepts("not") { Some(Expr::Not(Box::new(self.negation()?))) } else { self.comparison() }
    }

    fn comparison(&mut self) -> Option<Expr> {
        let operators = [
            ("=", Operator::Equal),
            ("<>", Operator::NotEqual),
            ("!=", Operator::NotEqual),
            ("<=", Operator::LessOrEqual),
            (">=", Operator::GreaterOrEqual),
            ("<", Operator::Less),
            (">", Operator::Greater),
        ];
        let left = self.sum()?;
        if self.accepts("is null") {
            return Some(Expr::IsNull(Box::new(left)));
        }
        if self.accepts("is not null") {
            return Some(Expr::Not(Box::new(Expr::IsNull(Box::new(left)))));
        }
        if self.accepts("in") {
            return Some(Expr::In(Box::new(left), Box::new(self.in_parentheses(Self::select)?)));
        }
        match operators.into_iter().find(|(sign, _)| self.accepts_sign(sign)) {
            Some((_, operator)) => Some(Expr::Binary(Box::new(left), operator, Box::new(self.sum()?))),
            None => Some(left),
        }
    }

    fn sum(&mut self) -> Option<Expr> {
        let operator = |parser: &mut Self| {
            let plus = parser.accepts_sign("+").then_some(Operator::Plus);
            plus.or_else(|| parser.accepts_sign("-").then_some(Operator::Minus))
        };
        self.left_to_right(Self::product, operator)
    }

    fn product(&mut self) -> Option<Expr> {
        self.left_to_right(Self::atom, |parser| parser.accepts_sign("*").then_some(Operator::Times))
    }

    fn left_to_right(
        &mut self,
        part: fn(&mut Self) -> Option<Expr>,
        operator: impl Fn(&mut Self) -> Option<Operator>,
    ) -> Option<Expr> {
        let mut left = part(self)?;
        while let Some(operator) = operator(self) {
            left = Expr::Binary(Box::new(left), operator, Box::new(part(self)?));
        }
        Some(left)
    }

    fn atom(&mut self) -> Option<Expr> {
        if self.accepts("exists") {
            return Some(Expr::Exists(Box::new(self.in_parentheses(Self::select)?)));
        }
        Some(match self.next()? {
            Token::Number(number) => Expr::Value(Value::Int(number)),
            Token::Text(text) => Expr::Value(Value::from(text.as_str())),
            Token::Parameter(number) => Expr::Parameter(number.checked_sub(1)?),
            Token::Sign("-") => {
                Expr::Binary(Box::new(Expr::Value(Value::Int(0))), Operator::Minus, Box::new(self.atom()?))
            }
            Token::Sign("(") => {
                let is_subquery =
                    matches!(self.tokens.get(self.at), Some(Token::Word(word)) if word == "select");
                let inside =
                    if is_subquery { Expr::Subquery(Box::new(self.select()?)) } else { self.expr()? };
                self.expect_sign(")")?;
                inside
            }
            Token::Word(word) => self.word(&word)?,
            Token::Sign(_) => return None,
        })
    }

    fn word(&mut self, word: &str) -> Option<Expr> {
        Some(match word {
            "null" => Expr::Value(Value::Null),
            "true" => Expr::Value(Value::Bool(true)),
            "false" => Expr::Value(Value::Bool(false)),
            "interval" => match self.next()? {
                Token::Text(text) => Expr::Value(Value::Interval(interval(&text)?)),
                _ => return None,
            },
            function if self.accepts_sign("(") => {
                let is_empty = self.accepts_sign(")") || self.accepts_sign("*") && self.accepts_sign(")");
                let arguments = if is_empty { Vec::new() } else { self.list(Self::expr)? };
                if !is_empty {
                    self.expect_sign(")")?;
                }
                Expr::Call(function.into(), arguments)
            }
            table if self.accepts_sign(".") => {
                Expr::Column { table: Some(table.into()), column: self.name()? }
            }
            column => Expr::Column { table: None, column: column.into() },
        })
    }
}

/// Parses an interval such as `'2 s'` into nanoseconds.
fn interval(text: &str) -> Option<i64> {
    let unit_at = text.find(|character: char| !character.is_ascii_digit())?;
    let (number, unit) = text.split_at(unit_at);
    let unit_ns = match unit.trim() {
        "ms" => 1_000_000,
        "s" | "seconds" => 1_000_000_000,
        "min" | "minutes" => 60_000_000_000,
        "h" | "hours" => 3_600_000_000_000,
        _ => return None,
    };
    number.parse::<i64>().ok()?.checked_mul(unit_ns)
}
