// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"context"
	"errors"
	"io"
	"net"

	"github.com/nervix-go/nervix/host/wire/backupfmt"
)

// announce sends the frame that precedes the bytes of an archive, and returns what carries them: the
// client's socket if useSocket is set and that socket is on this machine, and otherwise the stream. The
// caller must call done after the transfer.
func (j *job) announce(ctx context.Context, frame backupfmt.Reply, useSocket bool) (_ io.ReadWriter, done func(), _ error) {
	var conn net.Conn
	offer := j.request.Socket
	if useSocket && offer != nil {
		conn, _ = new(net.Dialer).DialContext(ctx, "unix", offer.Address()) // it fails on another machine
	}
	if conn == nil {
		return j.stream, func() {}, backupfmt.WriteFrame(j.stream, frame)
	}
	abort := func() { _ = conn.Close() }
	stop := context.AfterFunc(ctx, abort)
	socket, done := guarded{conn, abort}, func() { stop(); abort() }

	frame.Socket = true
	_, err := io.WriteString(socket, offer.NodeKey)
	if err == nil {
		err = backupfmt.WriteFrame(j.stream, frame)
	}
	if err == nil && !backupfmt.ReadKey(socket, offer.ClientKey) {
		err = errors.New("the client did not confirm its socket")
	}
	if err != nil {
		done()
		return nil, nil, err
	}
	// A socket also reaches its end when the client gives up or dies. Only the end of the stream confirms
	// that an upload is complete.
	return struct {
		io.Reader
		io.Writer
	}{io.MultiReader(socket, j.stream), socket}, done, nil
}
