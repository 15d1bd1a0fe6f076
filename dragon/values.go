// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"time"

	"github.com/lni/dragonboat/v4/config"
)

const (
	shardID = 1
	// founder is the node that a cluster begins with. The number of a node is also that of its replica.
	founder = 1
	// minRequestTimeout is the least time before a request is retried, in case it was lost on its way
	// to the leader. A slow disk looks the same, so each retry doubles it, up to maxRequestTimeout.
	minRequestTimeout = 300 * time.Millisecond
	maxRequestTimeout = 30 * time.Second
	// timeoutPerMiB extends the timeout for a large entry. Storing the entry may itself cause an
	// election, which the entry usually survives; a retry would cause another election.
	timeoutPerMiB = 100 * time.Millisecond
	// maxReadTimeout is the last timeout of a read, which costs nothing to repeat.
	maxReadTimeout = 5 * time.Second
	// pause separates attempts that were refused at once: no leader yet, or a full queue.
	pause = 20 * time.Millisecond
	// tick is the unit of Raft's timers, and the interval of its heartbeats. Each tick wakes the process,
	// which is most of what an idle node costs.
	tick = 20 * time.Millisecond
	// minElectionTicks is the least number of ticks in an election timeout. A shorter timeout gets a
	// finer unit, because the random part of a timeout is a whole number of units.
	minElectionTicks = 10
	// workerTick replaces it on a worker, where it only times requests out. It saves idle CPU time.
	workerTick = 100 * time.Millisecond
)

// timerUnit returns the unit of a voter's timers.
func timerUnit(c Config) time.Duration {
	if c.ElectionTimeout < minElectionTicks*tick {
		return tick / 2
	}
	return tick
}

// hostConfig holds sizes for one small shard: few workers, and buffers of a few MiB. Shard counts are fixed for ever by the first start.
func (l *Log) hostConfig(c Config) config.NodeHostConfig {
	log := config.GetTinyMemLogDBConfig()
	log.Shards = 1
	log.KVWriteBufferSize = 1 << 20
	// Near this ceiling Dragonboat refuses proposals, and looks again only after a flush or compaction, which may then never come. Buffers are made
	// as needed, so it lies far above the greatest entry.
	log.KVMaxWriteBufferNumber = 256
	log.KVLRUCacheSize = 1 << 20
	log.KVMaxBytesForLevelBase = 16 << 20
	log.KVTargetFileSizeBase = 2 << 20
	log.MaxSaveBufferSize = 8 << 20
	unit := timerUnit(c)
	if c.Worker {
		unit = workerTick
	}
	return config.NodeHostConfig{
		DeploymentID:        deployment(c.Cluster),
		NodeHostDir:         c.Dir,
		RTTMillisecond:      uint64(unit / time.Millisecond),
		RaftAddress:         address(c.Node),
		RaftEventListener:   &l.reigns,
		MaxSendQueueSize:    64 << 20,
		MaxReceiveQueueSize: 64 << 20,
		Expert: config.ExpertConfig{
			Engine:           config.EngineConfig{ExecShards: 1, CommitShards: 1, ApplyShards: 1, SnapshotShards: 2, CloseShards: 1},
			LogDB:            log,
			TransportFactory: l.transport,
		},
	}
}

func shardConfig(c Config) config.Config {
	unit := timerUnit(c)
	election := uint64(c.ElectionTimeout / unit)
	return config.Config{
		ReplicaID: uint64(c.Node), IsNonVoting: c.Node != founder, ShardID: shardID, CheckQuorum: true, PreVote: true,
		// Heartbeats do not slow down with the election timeout: a follower may have a shorter one.
		ElectionRTT: election, HeartbeatRTT: min(uint64(tick/unit), election/3),
		SnapshotEntries: c.SnapshotEntries, CompactionOverhead: c.SnapshotEntries / 5, OrderedConfigChange: true, MaxInMemLogSize: 64 << 20,
	}
}
