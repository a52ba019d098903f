// W11: a million clients, each subscribed to its own channel and to a common one. Each step has a row.
// The "edges" are the servers with clients, so also Centrifugo's nodes. The "store" is all voters, or Redis.
//
//	seconds               the time until the last client has completed the step
//	*_cpu_s, *_mib        processor time in the step, and resident memory at its end
//	missing               clients that did not complete the step
//	closed, unsubscribed  clients that lost their connection or a subscription in the step; they do not return
//	repeated, misplaced   messages that came twice, and those out of order or at the wrong client
//	retries               subscribes or publishes that were sent again after a temporary error
//	suspected             how often gossip suspected a living peer
//	called_dead           how often gossip declared a living peer dead
//	voter_left            how often an edge gave up on a living voter

package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"syscall"
)

const (
	millionWithTLS   = "W11t"
	firstMillionUser = 1 // a message without a user reads as 0
	// The default interval of pings would fill two cores by itself.
	millionPingInterval = "10m"
	millionHistoryTTL   = "20m"
	memoryReserveMiB    = 1024
	kernelKiBPerClient  = 8 // the sockets at both ends
)

var millionSteps = [...]struct {
	name            string
	broadcast, kill bool
}{
	{name: "subscribe"},
	{name: "broadcast", broadcast: true},
	{name: "to each user"},
	{name: "kill and broadcast", broadcast: true, kill: true},
	{name: "to each user again"},
}

func millionSize() int { return cmp.Or(options.clients, 1_000_000) }

func clientsPerEdge() int {
	var files syscall.Rlimit
	must(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
	return int(min(files.Max, 20_000) * 9 / 10)
}

// killVoter also takes the voter from the backend's list, so that retries count only the survivors' errors.
func (m *millionRun) killVoter(r *Row) {
	victim, edges := m.logs.busiestVoter(m.store)
	i := slices.Index(m.store, victim)
	m.apiAddrs = slices.Concat(m.apiAddrs[:i], m.apiAddrs[i+1:])
	r.text("killed", peerName(victim)).count("its_edges", edges)
	m.kill(victim)
}

func runMillion(work string, setup func(edges int) *System, clients int) *millionRun {
	m := startMillion(work, clients, setup)
	defer m.stop()
	var steps []Step
	for i, s := range millionSteps {
		step := Step{name: s.name, clients: clients}
		if s.broadcast {
			step.messages = 1
		} else if i > 0 {
			step.messages = clients
		}
		if s.kill && m.logs == nil {
			break // Centrifugo has no voter to kill.
		} else if s.kill {
			step.begin = m.killVoter
		}
		steps = append(steps, step)
	}
	m.runSteps(steps)
	return m
}

// runLargestThatFits estimates the size from a trial with one edge, and lowers it while memory runs short.
func runLargestThatFits(setup func(edges int) *System, mib float64) *millionRun {
	each := clientsPerEdge()
	m := runMillion("W11", setup, min(each, millionSize()))
	if millionSize() <= each || slices.ContainsFunc(m.rows, (*Row).failed) {
		return m
	}
	fitting := int((mib - memoryReserveMiB) / (m.peakMiB + float64(each)*kernelKiBPerClient/1024))
	fmt.Fprintf(os.Stderr, "By this trial, %d clients fit into %.0f MiB.\n", fitting*each, mib)
	for clients := min(fitting*each, millionSize()); clients > each; clients = clients * 9 / 10 / each * each {
		if larger := runMillion("W11", setup, clients); !larger.outOfMemory {
			return larger
		}
	}
	return m
}

func workMillion() {
	dunlin := func(edges int) *System {
		return Dunlin{voters: 3, edges: edges, key: true, workers: 1, million: true}.system()
	}
	centrifugo := func(nodes int) *System {
		return Centrifugo{nodes: nodes, redis: redisInMemory, pool: true, million: true}.system()
	}
	mib := availableMiB() // read now, because the kernel takes a while to free a run's sockets
	if wanted(&System{name: "dunlin3"}) {
		for _, r := range runMillion("W11", dunlin, millionSize()).rows {
			emit(r)
		}
	}
	if wanted(&System{name: "centrifugo"}) {
		for _, r := range runLargestThatFits(centrifugo, mib).rows {
			emit(r)
		}
	}
}

func workMillionWithTLS() {
	dunlin := func(edges int) *System {
		return Dunlin{voters: 3, edges: edges, key: true, workers: 1, million: true, tls: true, sync: "always"}.system()
	}
	if wanted(&System{name: "dunlin3"}) {
		for _, r := range runMillion(millionWithTLS, dunlin, millionSize()).rows {
			emit(r)
		}
	}
}
