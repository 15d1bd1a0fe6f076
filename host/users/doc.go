// SPDX-License-Identifier: Apache-2.0

// Package users judges passwords. A password is stored as an argon2id hash in PHC form, made by the proposer of CREATE USER and ALTER
// USER; nothing else of it is kept.
//
// Password work runs on one worker, so that a storm of logins takes one core and 19 MiB, and data work never delays a login for long
// . An attempt that gets no turn is "cannot be judged now", not a failure. An unknown user costs the work of a chosen
// password. After a failed attempt the attempts of that user, and of nobody else, are paced to ten a second until one succeeds.
//
// Wrong passwords do not keep the right one out. queue decides whose turn it is, and lets those who failed last wait longest. Only the
// password that the node generated, which nobody can guess, needs no turn (Judge.Expedite).
package users
