// SPDX-License-Identifier: Apache-2.0

//! WASM functions: scalar Rust functions that NSPL expressions call.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::{Batch, Call, Column, Failure, GeneratedColumn, Init, Result, Time};

/// Makes a scalar function the WASM function of this module. Write it once, in place of [`export!`](crate::export).
///
/// The arguments implement [`Argument`] and the result [`Answer`]. A UDF that declares other types is refused when it is created.
///
/// ```
/// fn initial(name: &str) -> Result<String, &'static str> {
///     name.chars().next().map(String::from).ok_or("the name is empty")
/// }
///
/// nervix_guest::function!(initial(&str) -> Result<String, &'static str>);
/// # fn main() {}
/// ```
#[macro_export]
macro_rules! function {
    ($name:ident($($arg:ty),+) -> $result:ty) => {
        #[derive(Default)]
        struct NervixFunction;

        impl $crate::Processor for NervixFunction {
            fn create(&mut self, _: &mut $crate::Call<'_>, init: &$crate::Init) -> $crate::Result {
                $crate::check_signature(init, &[$(<$arg as $crate::Argument>::spelling()),+], &<$result as $crate::Answer>::spelling())
            }

            fn process_batch(&mut self, call: &mut $crate::Call<'_>, batch: &$crate::Batch<'_>) -> $crate::Result {
                let columns: [&$crate::Column<'_>; [$(stringify!($arg)),+].len()] = core::array::from_fn(|i| batch.column(i));
                $crate::answer_rows(call, batch, |row, result| {
                    let mut columns = columns.iter();
                    let value: $result = $name($(<$arg as $crate::Argument>::read(columns.next().unwrap(), row)),+);
                    $crate::Answer::put(value, result)
                })
            }
        }

        $crate::export!(NervixFunction);
    };
}

/// A type that a function can take. `Option` is OPTIONAL, and `Vec` is VEC.
pub trait Argument<'a> {
    /// The type as NSPL spells it.
    fn spelling() -> String;
    /// Reads the value of a row.
    fn read(column: &Column<'a>, row: usize) -> Self;
}

/// A type that a function can return. `Option` is OPTIONAL, `Vec` is VEC, and `Err` is a message error of the row.
pub trait Answer {
    /// The type as NSPL spells it.
    fn spelling() -> String;
    /// Appends the value, or returns the reason for a message error.
    fn put(self, column: &mut GeneratedColumn) -> Result<(), String>;
}

macro_rules! scalars {
    ($($word:literal $argument:ty, $answer:ty: $method:ident $($borrow:ident)?;)*) => {$(
        impl<'a> Argument<'a> for $argument {
            fn spelling() -> String {
                $word.into()
            }
            #[inline]
            fn read(column: &Column<'a>, row: usize) -> Self {
                column.$method(row)
            }
        }

        impl Answer for $answer {
            fn spelling() -> String {
                $word.into()
            }
            #[inline]
            fn put(self, column: &mut GeneratedColumn) -> Result<(), String> {
                column.$method(self$(.$borrow())?);
                Ok(())
            }
        }
    )*};
}

scalars! {
    "U8" u8, u8: u8; "I8" i8, i8: i8; "U16" u16, u16: u16; "I16" i16, i16: i16;
    "U32" u32, u32: u32; "I32" i32, i32: i32; "U64" u64, u64: u64; "I64" i64, i64: i64;
    "F32" f32, f32: f32; "F64" f64, f64: f64; "BOOL" bool, bool: bool; "DATETIME" Time, Time: time;
    "STRING" &'a str, String: str as_ref; "BYTES" &'a [u8], alloc::boxed::Box<[u8]>: bytes as_ref;
}

impl<'a, T: Argument<'a>> Argument<'a> for Option<T> {
    fn spelling() -> String {
        T::spelling() + " OPTIONAL"
    }
    fn read(column: &Column<'a>, row: usize) -> Self {
        (!column.is_null(row)).then(|| T::read(column, row))
    }
}

impl<'a, T: Argument<'a>> Argument<'a> for Vec<T> {
    fn spelling() -> String {
        format!("VEC<{}>", T::spelling())
    }
    fn read(column: &Column<'a>, row: usize) -> Self {
        let (elements, range) = column.list(row);
        range.map(|i| T::read(elements, i)).collect()
    }
}

impl<T: Answer> Answer for Option<T> {
    fn spelling() -> String {
        T::spelling() + " OPTIONAL"
    }
    fn put(self, column: &mut GeneratedColumn) -> Result<(), String> {
        match self {
            Some(value) => return value.put(column),
            None => column.null(),
        }
        Ok(())
    }
}

impl<T: Answer> Answer for Vec<T> {
    fn spelling() -> String {
        format!("VEC<{}>", T::spelling())
    }
    fn put(self, column: &mut GeneratedColumn) -> Result<(), String> {
        let elements = column.list();
        self.into_iter().try_for_each(|value| value.put(elements))
    }
}

impl<T: Answer, E: core::fmt::Display> Answer for Result<T, E> {
    fn spelling() -> String {
        T::spelling()
    }
    fn put(self, column: &mut GeneratedColumn) -> Result<(), String> {
        self.map_err(|e| format!("{}", e))?.put(column)
    }
}

#[doc(hidden)]
pub fn check_signature(init: &Init, args: &[String], result: &str) -> Result {
    if init.input.fields.len() != args.len() {
        return Err(Failure::new(format!("the function takes {} arguments, not {}", args.len(), init.input.fields.len())));
    }
    for (field, spelling) in init.input.fields.iter().zip(args) {
        init.input.require(&field.name, spelling)?;
    }
    init.require_output("result", &format!("result {}", result)).map(drop)
}

#[doc(hidden)]
pub fn answer_rows(call: &mut Call<'_>, batch: &Batch<'_>, mut scalar: impl FnMut(usize, &mut GeneratedColumn) -> Result<(), String>) -> Result {
    let to = call.init().relay(0);
    let mut out = call.output();
    let (result, route) = (out.generate_at(to, 0), out.route(to));
    out[route].from_generated(&[result]);
    let (column, mut rejected) = (&mut out[result], Vec::new());
    column.values.b.reserve(8 * batch.rows());
    for row in 0..batch.rows() {
        if let Err(reason) = scalar(row, column) {
            rejected.push((row, reason));
        }
    }
    if rejected.is_empty() {
        out[route].carry_only(batch);
    } else {
        let mut rejected = rejected.into_iter().peekable();
        out.map(route, batch, |_, row| match rejected.next_if(|(at, _)| *at == row) {
            Some((_, reason)) => crate::Verdict::MessageError(reason),
            None => crate::Verdict::Carry,
        });
    }
    call.emit(out)
}
