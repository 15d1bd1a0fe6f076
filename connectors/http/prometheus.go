// SPDX-License-Identifier: Apache-2.0

package httpconn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/httpbody"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// maxQueryInURL is the longest encoded query that is sent with GET. Proxies limit the length of URLs.
	maxQueryInURL = 2000
	// loginTimeout is how long Open waits for the server to reject the credentials.
	loginTimeout = 5 * time.Second
)

// Prometheus returns the connector that evaluates a PromQL query at each scheduled instant.
func Prometheus() sdk.Connector {
	parked := &parkedBuffers{}
	return sdk.Connector{
		Descriptor: bundled.Prometheus(),
		Source:     func() sdk.Source { return &prometheus{poller: poller{parked: parked, newCursor: newSampleCursor}} },
	}
}

// prometheus is a poller whose buffered responses are in the form that flatten returns.
type prometheus struct {
	poller
	warnings string // of the last response
}

// Open implements sdk.Source. It fails if the server rejects the credentials, but not if it is down.
func (p *prometheus) Open(ctx context.Context, r sdk.SourceRequest) (none sdk.SourceOpened, _ error) {
	if name := r.Format.Name; name != "json" && name != "text" {
		return none, sdk.Definitive(fmt.Errorf("samples are JSON objects, but the codec reads %s; use DECODE JSON", name))
	}
	r.Client = maps.Clone(r.Client)
	r.Client["endpoint"], r.Client["method"] = r.Client["addr"], http.MethodGet
	if addr := strings.ToLower(r.Client["addr"]); !strings.HasPrefix(addr, "http://") && !strings.HasPrefix(addr, "https://") {
		return none, sdk.Definitive(errors.New("addr must be a URL that starts with http:// or https://"))
	}
	opened, err := p.poller.Open(ctx, r)
	if err != nil || p.authorization == "" {
		return opened, err
	}
	// No query is made, because the first one is due only after an interval.
	ctx, cancel := osclock.WithTimeout(ctx, min(p.timeout, loginTimeout))
	defer cancel()
	probe := &http.Request{Method: http.MethodGet, URL: p.api("status/buildinfo"), Header: p.header()}
	if response, err := p.send(probe.WithContext(ctx)); err == nil {
		_ = response.Body.Close()
		if response.StatusCode == http.StatusUnauthorized {
			p.paused = true // Close then parks the buffer again
			return none, sdk.Definitive(fmt.Errorf(
				"%s rejected the credentials with status 401; check 'addr' and 'authorization'", p.endpoint.Host))
		}
	}
	return opened, nil
}

func (p *prometheus) api(path string) *url.URL {
	u := *p.endpoint
	u.Path, u.RawPath = strings.TrimRight(u.Path, "/")+"/api/v1/"+path, ""
	return &u
}

// Poll implements sdk.Poller. The response is read completely first, so a failed query yields no row.
func (p *prometheus) Poll(ctx context.Context, due time.Time) error {
	ctx, cancel := osclock.WithTimeout(ctx, p.timeout)
	defer cancel()
	form := url.Values{
		"query": {p.request.Options["query"]},
		"time":  {strconv.FormatFloat(float64(due.UnixMilli())/1000, 'f', -1, 64)},
	}.Encode()
	request := &http.Request{Method: http.MethodGet, URL: p.api("query"), Header: p.header()}
	request.Header.Set("Accept-Encoding", "gzip")
	if len(form) <= maxQueryInURL {
		request.URL.RawQuery = strings.TrimPrefix(request.URL.RawQuery+"&"+form, "&")
	} else {
		request.Method = http.MethodPost
		request.Body, request.ContentLength = io.NopCloser(strings.NewReader(form)), int64(len(form))
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	response, err := p.send(request.WithContext(ctx))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	m := httpbody.Message{Header: response.Header}
	if m.Body, err = httpbody.ReadAll(response.Body); err == nil {
		m.Body, err = decode(m)
	}
	var result queryResult
	if err == nil {
		result, err = flatten(m.Body)
	}
	switch {
	case result.failure != "" && !isUnauthorized(response.StatusCode):
		return fmt.Errorf("the query failed at %s: %.500s", p.endpoint.Host, result.failure)
	case response.StatusCode/100 != 2:
		return p.statusError(response.StatusCode)
	case errors.Is(err, httpbody.ErrTooLarge):
		return fmt.Errorf("the response of %s cannot be read: %w; select fewer series", p.endpoint.Host, err)
	case ctx.Err() != nil && err != nil:
		return p.failure(ctx, err)
	case err != nil:
		return fmt.Errorf("the response of %s cannot be read: %w", p.endpoint.Host, err)
	}
	// Only its text tells a warning about missing data from one about the query, so neither is a gap.
	if result.warnings != p.warnings && result.warnings != "" {
		p.buffer.warning = fmt.Sprintf("it may lack samples from %s on, because %s has warned: %.500s",
			due.UTC().Format(time.RFC3339), p.endpoint.Host, result.warnings)
	}
	if p.warnings = result.warnings; len(result.samples) > 0 {
		p.keep(httpbody.Message{Body: result.samples})
	}
	return nil
}
