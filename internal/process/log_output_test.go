// SPDX-License-Identifier: Apache-2.0

package process

import (
	"io"
	"log/slog"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestALogThatIsNotReadHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		log, err := NodeLogger(w, "text", slog.LevelInfo)
		require.NoError(t, err)
		begin := time.Now()
		for i := range 10 {
			log.Info("unread", "n", i)
		}
		if took := time.Since(begin); took != logTimeout {
			t.Errorf("ten lines took %v", took)
		}
		read := make(chan []byte)
		go func() { text, _ := io.ReadAll(r); read <- text }()
		synctest.Wait()
		log.Info("again")
		_ = w.Close()
		if text := <-read; !regexp.MustCompile(`^.*n=0\n.*lines=9\n.*again\n$`).Match(text) {
			t.Errorf("the log is\n%s", text)
		}
	})
}
