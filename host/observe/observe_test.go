// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"pgregory.net/rapid"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/test/kit/require"
)

func at(d time.Duration) vtime.Mono { return vtime.MonoFromNS(int64(d)) }

func near(a, b float64) bool { return math.Abs(a-b) <= 1e-6*math.Max(1, math.Abs(b)) }

func TestRates(t *testing.T) {
	var r Rate
	if _, _, _, ok := r.Rates(); ok {
		t.Fatal("a rate without a sample")
	}
	r.Sample(100, 0)
	if _, _, _, ok := r.Rates(); ok {
		t.Fatal("one sample is no rate")
	}
	r.Sample(200, 0) // at the same moment
	if _, _, _, ok := r.Rates(); ok {
		t.Fatal("two samples of one moment are no rate")
	}
	for s := 1; s <= 10; s++ {
		r.Sample(100+uint64(s)*50, time.Second)
	}
	if now, m1, m15, ok := r.Rates(); !ok || !near(now, 50) || !near(m1, 50) || !near(m15, 50) {
		t.Fatalf("a steady rate: %v %v %v %v", now, m1, m15, ok)
	}
	// It stops; after a minute the average over one minute has fallen to 1/e, however often it was sampled.
	for s := 11; s <= 70; s++ {
		r.Sample(600, time.Second)
	}
	if now, m1, m15, _ := r.Rates(); now != 0 || !near(m1, 50/math.E) || !near(m15, 50*math.Exp(-1.0/15)) {
		t.Fatalf("a minute later: %v %v %v", now, m1, m15)
	}
	r.Sample(600, time.Minute)
	if _, m1, _, _ := r.Rates(); !near(m1, 50/math.E/math.E) {
		t.Fatalf("two minutes later, in one sample: %v", m1)
	}
}

// A window remembers what a list of all snapshots knows, as far as its grain and length allow.
func TestWindowAgreesWithAList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type kept struct {
			at    time.Duration
			value int
		}
		var w Window[int]
		var list []kept
		repeats := rapid.IntRange(1, 50).Draw(t, "repeats")
		var now time.Duration
		for i := range rapid.IntRange(0, 200).Draw(t, "samples") {
			now += time.Duration(rapid.IntRange(1, 40).Draw(t, "seconds")) * time.Second
			w.Sample(i/repeats, at(now))
			if len(list) == 0 || now-list[len(list)-1].at >= windowGrain {
				list = append(list, kept{now, i / repeats})
			}
		}
		if len(w.snapshots) > min(int(windowSpan/windowGrain)+1, 200/repeats+1) {
			t.Fatalf("%d snapshots are kept", len(w.snapshots))
		}
		for _, span := range []time.Duration{0, time.Minute, windowSpan} {
			got, ok := w.Since(span, at(now))
			if ok != (len(list) > 0) {
				t.Fatalf("ok %v with %d snapshots", ok, len(list))
			}
			if !ok {
				continue
			}
			want := list[0].value
			for _, k := range slices.Backward(list) {
				if now-k.at >= span {
					want = k.value
					break
				}
			}
			if got != want {
				t.Fatalf("since %v: snapshot %d, want %d", span, got, want)
			}
		}
	})
}

// declaredLabels has the sorted labels of each metric.
var declaredLabels = map[string]string{
	"nervix_memory_cancelled_total": "node",
	"nervix_memory_capacity_bytes":  "node",
	"nervix_memory_held_bytes":      "domain,node",
	"nervix_memory_pipeline_bytes":  "node",
	"nervix_memory_refused_total":   "node",
	"nervix_memory_waiting":         "node",

	"nervix_messages_total": "direction,domain,kind,name,node", "nervix_batches_total": "direction,domain,kind,name,node",
	"nervix_relay_buffer_len": "domain,kind,name,node", "nervix_branch_instances": "domain,kind,name,node",
	"nervix_branch_evictions_total": "domain,kind,name,node,reason", "nervix_rejected_total": "domain,kind,name,node,reason",
	"nervix_connector_restarts_total": "kind,node",
	"nervix_connector_memory_bytes":   "domain,kind,node",
	"nervix_connector_info":           "kind,node,version",
	"nervix_key_memory_bytes":         "node",
	"nervix_key_budget_bytes":         "node",
	"nervix_row_memory_bytes":         "node", "nervix_row_budget_bytes": "node",
	"nervix_guest_restarts_total": "domain,kind,name,node", "nervix_guest_errors_total": "domain,kind,name,node",
	"nervix_state_verified_bytes_total": "node", "nervix_state_verifications_total": "node", "nervix_state_repairs_total": "node",
	"nervix_guest_instances": "node", "nervix_guest_memory_bytes": "node", "nervix_guest_state_bytes": "node",
	"nervix_link_bytes_total": "class,direction", "nervix_link_failures_total": "class,reason",
	"nervix_cluster_nodes": "state", "nervix_raft_role": "node,role",
	"nervix_endpoint_requests_total": "domain,name,node,status", "nervix_source_lag_records": "domain,kind,name,node",
	"nervix_state_keys": "domain,kind,name,node", "nervix_state_bytes": "domain,kind,name,node",
	"nervix_late_total": "domain,kind,name,node", "nervix_duplicates_total": "domain,kind,name,node",
	"nervix_watermark_lag_seconds": "domain,kind,name,node",
	"nervix_pending_changes":       "domain,kind,name,node",
	"nervix_checkpoint_seconds":    "domain,kind,name,node,stage", "nervix_checkpoint_failures_total": "domain,kind,name,node,stage",

	"nervix_bytes_total":                "domain,kind,name,node",
	"nervix_messages_per_batch":         "domain,kind,name,node",
	"nervix_edge_messages_total":        "direction,domain,kind,name,node,relay",
	"nervix_delivery_latency_seconds":   "domain,kind,name,node",
	"nervix_relay_capacity":             "domain,kind,name,node",
	"nervix_operator_failing":           "domain,kind,name,node",
	"nervix_skipped_total":              "domain,kind,name,node",
	"nervix_unacknowledged_records":     "domain,kind,name,node",
	"nervix_redelivered_total":          "domain,kind,name,node",
	"nervix_source_gaps_total":          "domain,kind,name,node",
	"nervix_source_lost_records_total":  "domain,kind,name,node",
	"nervix_quiesced_total":             "domain,kind,name,node,outcome",
	"nervix_client_streams":             "domain,kind,name,node",
	"nervix_client_batches_total":       "cause,domain,kind,name,node,outcome",
	"nervix_subscriptions":              "node",
	"nervix_subscription_lost_total":    "node",
	"nervix_postgres_connections":       "node",
	"nervix_postgres_statements_total":  "node",
	"nervix_postgres_rows_sent_total":   "node",
	"nervix_postgres_errors_total":      "node,sqlstate",
	"nervix_domain_running":             "domain",
	"nervix_domain_failed":              "domain,node",
	"nervix_incomplete":                 "domain,kind,name,origin",
	"nervix_epoch":                      "domain,kind,name,node",
	"nervix_view_lag_seconds":           "domain,kind,name,node",
	"nervix_epoch_age_seconds":          "domain,kind,name,node",
	"nervix_epoch_loading":              "domain,kind,name,node",
	"nervix_epoch_stalled":              "domain,kind,name,node",
	"nervix_workers":                    "class,domain,node",
	"nervix_worker_tasks_total":         "class,domain,node",
	"nervix_link_connections":           "class",
	"nervix_link_streams":               "class,direction,operation",
	"nervix_link_streams_total":         "class,direction,operation,outcome",
	"nervix_link_stream_seconds_total":  "class,direction,operation",
	"nervix_raft_last_index":            "",
	"nervix_raft_snapshot_index":        "",
	"nervix_raft_purged_index":          "",
	"nervix_raft_retained_bytes":        "",
	"nervix_raft_term":                  "",
	"nervix_replication_pending_writes": "domain,kind,node",
	"nervix_ready":                      "check",

	"nervix_relay_channels":                       "direction,domain,kind,name,node,state",
	"nervix_relay_channel_unacknowledged_batches": "direction,domain,kind,name,node",
	"nervix_quiesce_buffered_records":             "domain,kind,name,node",
	"nervix_quiesce_buffered_bytes":               "domain,kind,name,node",
	"nervix_relay_channel_batches_total":          "domain,kind,name,node",
	"nervix_relay_channel_admission_seconds":      "domain,kind,name,node,outcome",
	"nervix_relay_channel_wait_seconds":           "domain,kind,name,node",
	"nervix_relay_channel_unacknowledged_seconds": "domain,kind,name,node",
	"nervix_workers_running":                      "class,domain,node",
	"nervix_worker_tasks_pending":                 "class,domain,node",
	"nervix_worker_tasks_admitted_total":          "class,domain,node",
	"nervix_worker_tasks_rejected_total":          "class,domain,node",
	"nervix_worker_queue_seconds_total":           "class,domain,node",
	"nervix_worker_busy_seconds_total":            "class,domain,node",
	"nervix_raft_unapplied_entries":               "",
	"nervix_raft_snapshots":                       "state",
	"nervix_raft_snapshot_readers":                "",
	"nervix_replication_lag_seconds":              "domain,kind,node",
	"nervix_replication_seconds":                  "domain,kind,node",
	"nervix_backup_age_seconds":                   "domain",
	"nervix_staging_bytes":                        "operation",
	"nervix_staging_archives":                     "operation",
	"nervix_staging_limit_bytes":                  "",
	"nervix_staging_disk_free_bytes":              "",
	"nervix_staging_reclaimed_bytes_total":        "",
	"nervix_staging_sweeps_total":                 "",
	"nervix_restore_point_bytes":                  "",
	"nervix_restored_keys_total":                  "",
}

// The names, kinds and labels that others read are these.
func TestMetricsAreDeclared(t *testing.T) {
	// req: R-069 half: the labels there are; that their values hold no key is shown in the engine
	want := maps.Clone(declaredLabels)
	var readings []Reading
	for m := range metricCount {
		labels := slices.Clone(definitions[m].labels)
		readings = append(readings, Reading{m, 1, labels, nil})
	}
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(NewCollector(func() []Reading { return readings }))
	families, err := reg.Gather()
	require.NoError(t, err)
	for _, f := range families {
		var names []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			if l.GetName() != l.GetValue() {
				t.Errorf("%s: label %s got the value of %s", f.GetName(), l.GetName(), l.GetValue())
			}
			names = append(names, l.GetName())
		}
		if got := strings.Join(names, ","); got != want[f.GetName()] {
			t.Errorf("%s has labels %s, want %s", f.GetName(), got, want[f.GetName()])
		}
		if counter := strings.HasSuffix(f.GetName(), "_total"); counter != (f.GetType().String() == "COUNTER") || f.GetHelp() == "" {
			t.Errorf("%s is a %s: %s", f.GetName(), f.GetType(), f.GetHelp())
		}
		delete(want, f.GetName())
	}
	if len(want) > 0 {
		t.Errorf("missing %v", want)
	}
}

func TestLoggers(t *testing.T) {
	var b bytes.Buffer
	for _, format := range []string{"text", "json"} {
		b.Reset()
		log, err := NewLogger(&b, format, slog.LevelInfo)
		require.NoError(t, err)
		log.Debug("hidden")
		log.Info("shown", "domain", "farm")
		if format == "json" {
			var line map[string]any
			if err := json.Unmarshal(b.Bytes(), &line); err != nil || line["domain"] != "farm" || line["msg"] != "shown" {
				t.Errorf("%s: %v", b.String(), err)
			}
		} else if !strings.Contains(b.String(), "msg=shown domain=farm") || strings.Contains(b.String(), "hidden") {
			t.Errorf("%s: %s", format, b.String())
		}
	}
	if _, err := NewLogger(&b, "xml", slog.LevelInfo); err == nil || !strings.Contains(err.Error(), "text or json") {
		t.Errorf("%v", err)
	}
}
