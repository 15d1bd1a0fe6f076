// SPDX-License-Identifier: Apache-2.0

// Package nodes runs real nervixd and nervix processes for end-to-end tests.
//
// A test package calls Main from TestMain. Most tests then need only a Workspace, in which they write
// files and run commands as a user does. Start and StartCluster return single nodes and clusters, and
// Node.Dial returns a Session for statements. StartSession returns a node together with a session.
// Eventually, Poll and the Await methods wait for a condition.
//
// Helpers fail the test on an error, unless their name begins with Try. Every node is killed when the
// test that started it ends.
package nodes
