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
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"
)

const (
	firstMillionUser = 1 // a message without a user reads as 0
	// The default interval of pings would fill two cores by itself.
	millionPingInterval = "10m"
	millionHistoryTTL   = "20m"
	stallTimeMax        = time.Minute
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

var errNoMemory = fmt.Errorf("less than %d MiB of memory was left; lower --clients", memoryReserveMiB)

func millionSize() int { return cmp.Or(options.clients, 1_000_000) }

func clientsPerEdge() int {
	var files syscall.Rlimit
	must(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
	return int(min(files.Max, 20_000) * 9 / 10)
}

// millionRun is W11 or W17 in progress at one system.
type millionRun struct {
	work         string
	system       *System
	clients      int
	store, edges []*Server
	apiAddrs     []string
	victim       *Server
	logs         *PeerLogs // nil for Centrifugo
	processes    []*ClientProcess
	reported     ClientCounts // as they were at the end of the last step
	rows         []*Row
	peakMiB      float64 // the memory of all processes
	outOfMemory  bool
}

func (m *millionRun) counts() *ClientCounts {
	var sum ClientCounts
	for _, p := range m.processes {
		sum.add(p.counts.Load())
	}
	return &sum
}

// connectMore fills the edges one after the other, two at a time. A fleet comes to all at once.
func (m *millionRun) connectMore(settled int) {
	before := func(edge int) int { return edge * m.clients / len(m.edges) }
	for i := len(m.processes); i < len(m.edges) && (m.work == fleetWork || settled >= before(i-1)); i++ {
		m.processes = append(m.processes,
			startClientProcess(m.work, m.system.addrs[i], firstMillionUser+before(i), before(i+1)-before(i)))
	}
}

func (m *millionRun) checkProcesses() error {
	for _, server := range m.system.servers {
		if server != m.victim && hasEnded(server.cmd.Process.Pid) {
			return fmt.Errorf("%s has ended", server.name)
		}
	}
	if slices.ContainsFunc(m.processes, func(p *ClientProcess) bool { return hasEnded(p.cmd.Process.Pid) }) {
		return errors.New("a process of clients has ended")
	}
	return nil
}

// awaitStep waits for as long as there is progress.
func (m *millionRun) awaitStep(step int, backend *MillionBackend) error {
	for progress, progressAt := 0, time.Now(); ; time.Sleep(reportInterval) {
		settled, acked := m.counts().settled(step), int(backend.acked.Load())
		switch {
		case settled == m.clients && acked == backend.messages:
			return nil
		case availableMiB() < memoryReserveMiB:
			m.outOfMemory = true
			return errNoMemory
		case backend.refusal.Load() != nil:
			return *backend.refusal.Load()
		case settled+acked > progress:
			progress, progressAt = settled+acked, time.Now()
		case time.Since(progressAt) > stallTimeMax:
			return fmt.Errorf("no progress for %v, with %d of %d publishes acknowledged", stallTimeMax, acked,
				backend.messages)
		}
		m.connectMore(settled)
	}
}

var millionParts = [...]string{"store", "edges", "clients"}

// usage returns the processor time and the memory of each of millionParts.
func (m *millionRun) usage() (seconds, mib [len(millionParts)]float64) {
	var clients []int
	for _, p := range m.processes {
		clients = append(clients, p.cmd.Process.Pid)
	}
	servers := m.system.pids()
	for part, pids := range [][]int{servers[:len(m.store)], servers[len(m.store):], clients} {
		for _, pid := range pids {
			seconds[part] += processCPU(pid)
		}
		kib, _ := residentKiBOfAll(pids)
		mib[part] = kib / 1024
	}
	return seconds, mib
}

// killVoter also takes the voter from the backend's list, so that retries count only the survivors' errors.
func (m *millionRun) killVoter(r *Row) {
	victim, edges := m.logs.busiestVoter(m.store)
	i := slices.Index(m.store, victim)
	m.victim, m.logs.killed = victim, peerName(victim)
	m.apiAddrs = slices.Concat(m.apiAddrs[:i], m.apiAddrs[i+1:])
	r.text("killed", m.logs.killed).count("its_edges", edges)
	victim.signalKill()
}

func (m *millionRun) addChecks(r *Row, step int, backend *MillionBackend) {
	counts, before := m.counts(), m.reported
	m.reported = *counts
	expectNone := func(key string, n int) {
		if r.count(key, n); n > 0 {
			r.fail("%s: %d %s %s", millionSteps[step].name, n, key, counts.Why)
		}
	}
	expectNone("closed", counts.Closed-before.Closed)
	expectNone("unsubscribed", counts.Unsubscribed-before.Unsubscribed)
	expectNone("missing", m.clients-counts.Completed[step])
	expectNone("repeated", counts.Repeated-before.Repeated)
	expectNone("misplaced", counts.Misplaced-before.Misplaced)
	r.count("retries", counts.Retries-before.Retries+int(backend.retries.Load()))
	if why := backend.firstRetry.Load(); why != nil {
		r.text("first_retry", (*why).Error())
	}
	if m.logs != nil {
		events := m.logs.readEvents()
		r.count("suspected", events["suspect"]).count("called_dead", events["dead"]).count("voter_left", events["left"])
	}
}

// runStep returns false if no further step makes sense.
func (m *millionRun) runStep(step int, isLast bool) bool {
	r := row(m.work).text("system", m.system.name).count("clients", m.clients).text("step", millionSteps[step].name)
	secondsBefore, _ := m.usage()
	began := time.Now()
	if millionSteps[step].kill {
		m.killVoter(r)
	}
	backend := &MillionBackend{addrs: m.apiAddrs, step: step}
	if millionSteps[step].broadcast {
		backend.messages = 1
	} else if step > 0 {
		backend.messages = m.clients
	}
	ctx, stopBackend := context.WithCancel(context.Background())
	backend.start(ctx)
	err := m.awaitStep(step, backend)
	stopBackend()
	r.value("seconds", time.Since(began).Seconds())
	seconds, mib := m.usage()
	for i, part := range millionParts {
		r.value(part+"_cpu_s", seconds[i]-secondsBefore[i]).value(part+"_mib", mib[i])
	}
	r.value("available_mib", availableMiB())
	m.peakMiB = max(m.peakMiB, mib[0]+mib[1]+mib[2])
	if isLast && err == nil {
		time.Sleep(3 * time.Second) // a late repeat or disconnect would arrive now
	}
	if err = errors.Join(m.checkProcesses(), err); err != nil {
		r.fail("%s: %v", millionSteps[step].name, err)
	}
	m.addChecks(r, step, backend)
	m.rows = append(m.rows, r)
	fmt.Fprintf(os.Stderr, "  %s:", millionSteps[step].name)
	for _, key := range r.keys[slices.Index(r.keys, "step")+1:] {
		fmt.Fprintf(os.Stderr, " %s=%s", key, cell(r.val[key]))
	}
	fmt.Fprintln(os.Stderr)
	return err == nil
}

// stop signals all servers at once, so that their logs do not end with each other's deaths.
func (m *millionRun) stop() {
	for _, server := range m.system.servers {
		server.signalKill()
	}
	for _, p := range m.processes {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait() // always reports the signal
	}
	m.system.stop()
}

func runMillion(work string, setup func(edges int) *System, clients int) *millionRun {
	defer func(usual string) { options.workDir = usual }(options.workDir)
	dir, err := os.MkdirTemp(options.workDir, work+time.Now().Format("-0102-150405-"))
	must(err)
	options.workDir = dir // the logs must hold only this run
	edges := (clients-1)/clientsPerEdge() + 1
	s := setup(edges)
	fmt.Fprintf(os.Stderr, "\n%s with %d clients; the logs are in %s\n", s.name, clients, dir)
	firstEdge := len(s.servers) - edges
	m := &millionRun{work: work, system: s, clients: clients, store: s.servers[:firstEdge],
		edges: s.servers[firstEdge:], apiAddrs: s.addrs}
	s.start()
	defer m.stop()
	steps := 3 // Centrifugo has no voter to kill
	if s.voterAddrs != nil {
		steps, m.apiAddrs, m.logs = len(millionSteps), s.voterAddrs, newPeerLogs(s.servers)
		m.logs.readEvents() // the start belongs to no step
	}
	if work == fleetWork {
		if m.runStep(0, true) {
			checkOnline(m.rows[0], s, clients)
		}
		return m
	}
	for step := range steps {
		if !m.runStep(step, step == steps-1) {
			break
		}
	}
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
