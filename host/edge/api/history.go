// SPDX-License-Identifier: Apache-2.0

package api

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/observe/history"
)

// maxHistoryObjects bounds the objects in one request for history.
const maxHistoryObjects = 100

type historyResponse struct {
	End         time.Time                 `json:"end"`
	StepSeconds int                       `json:"step"`
	Series      history.Series            `json:"series"`
	Objects     map[string]history.Series `json:"objects"`
}

func (s *Server) domainHistory(_ http.ResponseWriter, r *http.Request, l *login) (any, error) {
	d, err := definitions(r, s.config.Editor.View(r.Context(), l.user, ident.Reference{}))
	if err != nil {
		return nil, err
	}
	objects := r.URL.Query()["object"]
	if len(objects) > maxHistoryObjects {
		return nil, failf(fault.APIInvalid, "object can be given at most %d times", maxHistoryObjects)
	}
	stored := d.Committed.Stored
	return s.history(r, history.Subject{Domain: stored.Name, Created: stored.Created}, objects)
}

func (s *Server) nodeHistory(_ http.ResponseWriter, r *http.Request, l *login) (any, error) {
	if err := s.config.Permit(r.Context(), l.user, ident.RightRead, ""); err != nil {
		return nil, err
	}
	for id := range s.config.States.State().Nodes {
		if id.String() == r.PathValue("node") {
			return s.history(r, history.Subject{Node: id}, nil)
		}
	}
	return nil, failf(fault.ClusterNodeUnknown, "there is no such node").withStatus(http.StatusNotFound)
}

// history returns the series of a subject and of some of its objects.
func (s *Server) history(r *http.Request, subject history.Subject, objects []string) (any, error) {
	seconds, err := strconv.ParseUint(cmp.Or(r.URL.Query().Get("step"), "5"), 10, 16)
	step := time.Duration(seconds) * time.Second
	if err != nil || step == 0 || step%history.Interval != 0 || history.Retention%step != 0 {
		return nil, failf(fault.APIInvalid, "step must be a number of seconds that is a multiple of 5 and divides 3600")
	}
	q := history.Query{Subjects: []history.Subject{subject}, Step: step}
	for _, object := range objects {
		subject.Object = object
		q.Subjects = append(q.Subjects, subject)
	}
	result, err := s.config.History(r.Context(), q)
	if err != nil {
		return nil, err
	}
	response := historyResponse{result.End, int(seconds), result.Series[0], map[string]history.Series{}}
	for i, object := range objects {
		response.Objects[object] = result.Series[i+1]
	}
	return response, nil
}

func (s *Server) nodeUsage(_ http.ResponseWriter, r *http.Request, l *login) (any, error) {
	if err := s.config.Permit(r.Context(), l.user, ident.RightRead, ""); err != nil {
		return nil, err
	}
	result, err := s.config.History(r.Context(), history.Query{})
	if err != nil {
		return nil, err
	}
	byName := map[string]history.Usage{}
	for node, usage := range result.Usage {
		byName[node.String()] = usage
	}
	return map[string]any{"nodes": byName}, nil
}

type eventEntry struct {
	Time    time.Time         `json:"time"`
	Kind    history.EventKind `json:"kind"`
	Node    string            `json:"node,omitempty"`
	Domain  ident.Domain      `json:"domain,omitempty"`
	Object  string            `json:"object,omitempty"`
	Message string            `json:"message"`
	Count   int               `json:"count"`
}

// events lists the events that the user may read, newest first.
func (s *Server) events(_ http.ResponseWriter, r *http.Request, l *login) (any, error) {
	if err := s.config.Permit(r.Context(), l.user, ident.RightRead, ""); err != nil {
		return nil, err
	}
	result, err := s.config.History(r.Context(), history.Query{Events: true})
	if err != nil {
		return nil, err
	}
	state := s.config.States.State()
	entries := []eventEntry{}
	for _, e := range slices.Backward(result.Events) {
		entry := eventEntry{Time: e.Time, Kind: e.Kind, Domain: e.Domain, Object: e.Object, Message: e.Message, Count: e.Count}
		right := ident.RightRead
		if e.Node != 0 {
			entry.Node = e.Node.String()
		} else if d := state.Domains[e.Domain]; d == nil || d.Created != e.Created {
			right = ident.RightAdmin // a grant does not cover a dropped domain of the same name
		}
		if state.May(l.user, right, e.Domain) {
			entries = append(entries, entry)
		}
	}
	return map[string]any{"events": entries}, nil
}
