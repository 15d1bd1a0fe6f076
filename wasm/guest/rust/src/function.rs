// SPDX-License-Identifier: Apache-2.0

//! WASM functions: scalar Rust functions that NSPL expressions call.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::column::numbers;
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
                let mut columns = (0..).map(|i| batch.column(i));
                let sources = [$(<$arg as $crate::Argument>::source(columns.next().unwrap())),+];
                $crate::answer_rows(call, batch, move |row| -> $result {
                    let mut sources = sources.iter();
                    $name($(<$arg as $crate::Argument>::read_source(*sources.next().unwrap(), row)),+)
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

    /// Prepares a column for `read_source`, once per batch.
    #[doc(hidden)]
    #[inline]
    fn source<'c>(column: &'c Column<'a>) -> Source<'c, 'a> {
        (column, column.values)
    }

    /// Is `read` for a column whose type has been checked.
    #[doc(hidden)]
    #[inline]
    fn read_source((column, _): Source<'_, 'a>, row: usize) -> Self
    where
        Self: Sized,
    {
        Self::read(column, row)
    }
}

/// A column and its values. Passing the values separately lets the compiler keep them in locals, and move
/// their checks out of the loop over the rows.
type Source<'c, 'a> = (&'c Column<'a>, &'a [u8]);

/// The rows that have a message error, in ascending order, with their reasons.
type Rejected = Vec<(usize, String)>;

/// A type that a function can return. `Option` is OPTIONAL, `Vec` is VEC, and `Err` is a message error of the row.
pub trait Answer {
    /// The type as NSPL spells it.
    fn spelling() -> String;
    /// Appends the value, or returns the reason for a message error.
    fn put(self, column: &mut GeneratedColumn) -> Result<(), String>;

    /// Fills an empty column of this type. `value` returns `None` for a row that it has rejected.
    #[doc(hidden)]
    #[inline]
    fn put_rows(column: &mut GeneratedColumn, rows: usize, rejected: &mut Rejected, mut value: impl FnMut(usize, &mut Rejected) -> Option<Self>)
    where
        Self: Sized,
    {
        for row in 0..rows {
            if let Some(Err(reason)) = value(row, rejected).map(|v| v.put(column)) {
                rejected.push((row, reason));
            }
        }
    }
}

macro_rules! scalar {
    ($word:literal $argument:ty, $answer:ty: $method:ident $($borrow:ident)? { $($read:tt)* } { $($put:tt)* }) => {
        impl<'a> Argument<'a> for $argument {
            fn spelling() -> String {
                $word.into()
            }
            #[inline]
            fn read(column: &Column<'a>, row: usize) -> Self {
                column.$method(row)
            }
            $($read)*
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
            $($put)*
        }
    };
}

scalar!("BOOL" bool, bool: bool {} {});
scalar!("DATETIME" Time, Time: time {} {});
scalar!("STRING" &'a str, String: str as_ref {} {});
scalar!("BYTES" &'a [u8], alloc::boxed::Box<[u8]>: bytes as_ref {} {});

// Numbers skip the checks of each value, because `check_signature` has checked the types of the columns.
macro_rules! numbers {
    ($($word:literal $ty:ident),*) => {$(
        scalar!($word $ty, $ty: $ty {
            #[inline]
            fn read_source((_, values): Source<'_, 'a>, row: usize) -> Self {
                numbers(values)[row]
            }
        } {
            #[inline]
            fn put_rows(
                column: &mut GeneratedColumn,
                rows: usize,
                rejected: &mut Rejected,
                mut value: impl FnMut(usize, &mut Rejected) -> Option<Self>,
            ) {
                column.fill(rows, |row| value(row, rejected));
            }
        });
    )*};
}

numbers!("U8" u8, "I8" i8, "U16" u16, "I16" i16, "U32" u32, "I32" i32, "U64" u64, "I64" i64, "F32" f32, "F64" f64);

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
    #[inline]
    fn put_rows(column: &mut GeneratedColumn, rows: usize, rejected: &mut Rejected, mut value: impl FnMut(usize, &mut Rejected) -> Option<Self>) {
        T::put_rows(column, rows, rejected, |row, rejected| value(row, rejected)?.map_err(|e| rejected.push((row, format!("{}", e)))).ok());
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
pub fn answer_rows<R: Answer>(call: &mut Call<'_>, batch: &Batch<'_>, mut scalar: impl FnMut(usize) -> R) -> Result {
    let to = call.init().relay(0);
    let mut out = call.output();
    let (result, route) = (out.generate_at(to, 0), out.route(to));
    out[route].from_generated(&[result]);
    let mut rejected = Vec::new();
    out[result].values.b.reserve(8 * batch.rows());
    R::put_rows(&mut out[result], batch.rows(), &mut rejected, move |row, _| Some(scalar(row)));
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
