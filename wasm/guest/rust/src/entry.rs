// SPDX-License-Identifier: Apache-2.0

//! Input batches and their entries.

use alloc::vec::Vec;

use crate::column::{Column, numbers};
use crate::flat::{Reader, Table, get16, get32, get64};

/// What one row stands for: the input tokens it carries, and the token that its input columns are read from. A guest hands it on whole and never
/// makes one. It is lent by a batch or by [`Held`].
#[derive(Clone, Copy, Debug)]
pub struct Entry<'a> {
    pub(crate) tokens: &'a [u64],
    pub(crate) source: Option<u64>,
}

impl Entry<'_> {
    /// How many inputs the row stands for; input rows have one.
    pub fn tokens(&self) -> usize {
        self.tokens.len()
    }
}

/// Entries that outlive the callback.
#[derive(Clone, Debug, Default)]
pub struct Held {
    tokens: Vec<u64>,
    entries: Vec<(Option<u64>, usize, usize)>,
}

impl Held {
    /// Copies an entry to the end.
    pub fn hold(&mut self, e: Entry<'_>) {
        let first = self.tokens.len();
        self.tokens.extend_from_slice(e.tokens);
        self.entries.push((e.source, first, self.tokens.len()));
    }

    /// How many are held.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether none is held.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Lends an entry.
    pub fn entry(&self, i: usize) -> Entry<'_> {
        assert!(i < self.entries.len(), "entry {} of {} held ones", i, self.entries.len());
        let (source, first, end) = self.entries[i];
        Entry { tokens: &self.tokens[first..end], source }
    }

    /// Lends one entry that stands for all held ones, for the row of a window or session: when that row fails, all its inputs do.
    /// Input columns are read from entry `source`; the guest panics if there is none.
    pub fn merged(&self, source: usize) -> Entry<'_> {
        Entry { tokens: &self.tokens, source: self.entry(source).source }
    }

    /// Forgets all and keeps the room.
    pub fn clear(&mut self) {
        self.tokens.clear();
        self.entries.clear();
    }
}

/// An input batch.
pub struct Batch<'a> {
    pub(crate) rows: usize,
    pub(crate) columns: Vec<Column<'a>>,
    message: &'a [u8],
    entries: usize,
    /// The end of the part of `message` that has the entries.
    end: usize,
}

impl<'a> Batch<'a> {
    /// The number of rows.
    pub fn rows(&self) -> usize {
        self.rows
    }

    /// The columns, in the order of the input schema.
    pub fn columns(&self) -> &[Column<'a>] {
        &self.columns
    }

    /// A column, numbered as in the input schema.
    pub fn column(&self, i: usize) -> &Column<'a> {
        assert!(i < self.columns.len(), "column {} of a batch of {}", i, self.columns.len());
        &self.columns[i]
    }

    /// What a row stands for.
    pub fn entry(&self, row: usize) -> Entry<'a> {
        assert!(row < self.rows, "row {} of a batch of {} rows", row, self.rows);
        let m = self.message;
        let at = self.entries + 4 * row;
        let at = at + get32(m, at) as usize;
        let vtable = (at as i64 - i64::from(get32(m, at) as i32)) as usize;
        let tokens = at + usize::from(get16(m, vtable + 4));
        let tokens = tokens + get32(m, tokens) as usize;
        let count = get32(m, tokens) as usize;
        let mut source = None;
        if get16(m, vtable) > 6 && get16(m, vtable + 6) != 0 {
            source = Some(get64(m, at + usize::from(get16(m, vtable + 6))));
        }
        Entry { tokens: numbers(&m[tokens + 4..tokens + 4 + 8 * count]), source }
    }

    /// Judges the rows and decisions of a sidecar. `message` begins at a multiple of 8.
    pub(crate) fn read(r: &mut Reader<'a>, sidecar: &Table) -> Batch<'a> {
        let rows = r.vector(sidecar, 0, 4);
        let (mut last, mut tokens, mut i) = (Table::default(), 0, 0);
        while i < rows.count && !r.bad {
            if last.at != 0 && last.at % 8 == 0 {
                i += plain_rows(r, rows.at + 4 * i, rows.count - i, &last, tokens);
                if i == rows.count {
                    break;
                }
            }
            let row = r.element(rows, i, 2);
            r.vector(&row, 0, 8);
            r.member(&row, 1, 8);
            tokens = r.member(&row, 0, 4).wrapping_sub(row.at);
            last = row;
            i += 1;
        }
        for slot in 1..4 {
            read_sets(r, sidecar, slot);
        }
        Batch { rows: rows.count, columns: Vec::new(), message: r.bytes, entries: rows.at, end: r.end }
    }

    /// Returns the part of the input message that has the entries, and the position of their vector in it.
    pub(crate) fn raw_entries(&self) -> (&'a [u8], usize) {
        (&self.message[..self.end], self.entries - 4)
    }
}

/// Validates up to `n` rows that have the layout of `like` and one token each, and returns their number. `at` is the position of the
/// first row's offset. Hosts write only such rows, and validating each table separately would be half the cost of a batch.
fn plain_rows(r: &mut Reader<'_>, mut at: usize, n: usize, like: &Table, tokens: usize) -> usize {
    let b = r.bytes;
    let inline = like.size.max(12);
    if inline > b.len() || tokens > inline - 4 || at > b.len() || n > (b.len() - at) / 4 {
        return 0;
    }
    // SAFETY: the condition above covers the offsets, and any position up to `last` has room for a table or for a vector of one token.
    let word = |at: usize| u32::from_le(unsafe { b.as_ptr().add(at).cast::<u32>().read_unaligned() }) as usize;
    let (last, mut end, mut passed) = (b.len() - inline, r.end, 0);
    while passed < n {
        let row = at.wrapping_add(word(at));
        if row <= at || row > last || row % 8 != 0 || row.wrapping_sub(word(row)) != like.vtable {
            break;
        }
        let list = (row + tokens).wrapping_add(word(row + tokens));
        if list <= row || list > last || list % 8 != 4 || word(list) != 1 {
            break;
        }
        end = end.max(row + like.size).max(list + 12);
        at += 4;
        passed += 1;
    }
    r.end = end;
    passed
}

/// Judges the decisions of a sidecar, of which an input has none.
fn read_sets(r: &mut Reader<'_>, sidecar: &Table, slot: usize) {
    let members = slot.min(2);
    let sets = r.vector(sidecar, slot, 4);
    for i in 0..sets.count {
        if r.bad {
            return;
        }
        let set = r.element(sets, i, members);
        r.vector(&set, 0, 8);
        if members == 2 {
            r.text(&set, 1);
        }
    }
}
