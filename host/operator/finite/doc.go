// SPDX-License-Identifier: Apache-2.0

// Package finite has relational operators for input that ends and retracts nothing, such as the rows of a query.
//
// The machines of views handle one row at a time, and keep state that can be stored and revised. These operators
// handle one column at a time, and keep plain arrays in memory. Their results equal those of the machines.
//
// An Operator takes the plan of a node and its rows, and knows nothing of where those come from. It never spills:
// it reports its memory to a Host, which may fail it and divide the input by key. A SortedWindow then computes window
// functions over rows that the caller has sorted on disk.
//
// The load of a view must store entries that its machines can revise, so it uses only the grouping of rows by key;
// see GroupedOrder.
//
// The package takes and returns Arrow columns. It does not count references, so columns must come from an
// allocator that leaves them to the garbage collector, and must not change while an operator has them.
package finite
