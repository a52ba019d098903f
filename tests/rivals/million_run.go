// Runs the steps of W11, W17 or W19 at one system, and makes a row of each.

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

const stallTimeMax = time.Minute

var errNoMemory = fmt.Errorf("less than %d MiB of memory was left; lower --clients", memoryReserveMiB)

// Step has the number of its place in the list.
type Step struct {
	name      string
	clients   int // so many must complete it
	messages  int // that the backend publishes
	begin     func(r *Row)
	meanwhile func(r *Row)
}

type millionRun struct {
	work         string
	system       *System
	clients      int
	store, edges []*Server
	apiAddrs     []string
	victims      []*Server
	displaced    int       // clients of a killed edge, which must return
	logs         *PeerLogs // nil for Centrifugo
	processes    []*ClientProcess
	reported     ClientCounts // as they were at the end of the last step
	rows         []*Row
	peakMiB      float64 // the memory of all processes
	outOfMemory  bool
	usualDir     string // options.workDir outside this run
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
		addrs := slices.Concat(m.system.addrs[i:], m.system.addrs[:i])
		m.processes = append(m.processes,
			startClientProcess(m.work, addrs, firstMillionUser+before(i), before(i+1)-before(i)))
	}
}

func (m *millionRun) checkProcesses() error {
	for _, server := range m.system.servers {
		if !slices.Contains(m.victims, server) && hasEnded(server.cmd.Process.Pid) {
			return fmt.Errorf("%s has ended", server.name)
		}
	}
	if slices.ContainsFunc(m.processes, func(p *ClientProcess) bool { return hasEnded(p.cmd.Process.Pid) }) {
		return errors.New("a process of clients has ended")
	}
	return nil
}

// awaitStep waits for as long as there is progress.
func (m *millionRun) awaitStep(r *Row, step Step, backend *MillionBackend) error {
	for progress, progressAt := 0, time.Now(); ; time.Sleep(reportInterval) {
		counts := m.counts()
		if step.meanwhile != nil {
			step.meanwhile(r)
		}
		settled, acked := counts.settled(backend.step), int(backend.acked.Load())
		switch {
		case settled >= step.clients && acked == backend.messages && counts.Returned >= m.displaced:
			return nil
		case availableMiB() < memoryReserveMiB:
			m.outOfMemory = true
			return errNoMemory
		case backend.refusal.Load() != nil:
			return *backend.refusal.Load()
		case settled+acked+counts.Returned > progress:
			progress, progressAt = settled+acked+counts.Returned, time.Now()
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

func (m *millionRun) kill(victim *Server) {
	m.victims, m.logs.killed = append(m.victims, victim), append(m.logs.killed, peerName(victim))
	victim.signalKill()
}

func (m *millionRun) addChecks(r *Row, step Step, backend *MillionBackend, displaced int) {
	counts, before := m.counts(), m.reported
	m.reported = *counts
	expectNone := func(key string, n int) {
		if r.count(key, n); n > 0 {
			r.fail("%s: %d %s %s", step.name, n, key, counts.Why)
		}
	}
	expectNone("closed", counts.Closed-before.Closed-displaced)
	expectNone("unsubscribed", counts.Unsubscribed-before.Unsubscribed)
	expectNone("missing", step.clients-counts.Completed[backend.step])
	expectNone("repeated", counts.Repeated-before.Repeated)
	expectNone("misplaced", counts.Misplaced-before.Misplaced)
	r.count("retries", counts.Retries-before.Retries+int(backend.retries.Load()))
	if m.work == devicesWork {
		r.count("returned", counts.Returned-before.Returned).count("redelivered", counts.Redelivered-before.Redelivered)
	}
	if why := backend.firstRetry.Load(); why != nil {
		r.text("first_retry", (*why).Error())
	}
	if m.logs != nil {
		events := m.logs.readEvents()
		r.count("suspected", events["suspect"]).count("called_dead", events["dead"]).count("voter_left", events["left"])
	}
}

// runStep returns false if no further step makes sense.
func (m *millionRun) runStep(number int, step Step, isLast bool) bool {
	r := row(m.work).text("system", m.system.name).count("clients", m.clients).text("step", step.name)
	secondsBefore, _ := m.usage()
	began, displacedBefore := time.Now(), m.displaced
	if step.begin != nil {
		step.begin(r)
	}
	backend := &MillionBackend{addrs: m.apiAddrs, tls: m.system.tls, step: number, messages: step.messages}
	ctx, stopBackend := context.WithCancel(context.Background())
	backend.start(ctx)
	err := m.awaitStep(r, step, backend)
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
		r.fail("%s: %v", step.name, err)
	}
	m.addChecks(r, step, backend, m.displaced-displacedBefore)
	m.rows = append(m.rows, r)
	fmt.Fprintf(os.Stderr, "  %s:", step.name)
	for _, key := range r.keys[slices.Index(r.keys, "step")+1:] {
		fmt.Fprintf(os.Stderr, " %s=%s", key, cell(r.val[key]))
	}
	fmt.Fprintln(os.Stderr)
	return err == nil
}

func (m *millionRun) runSteps(steps []Step) bool {
	for number, step := range steps {
		if !m.runStep(number, step, number == len(steps)-1) {
			return false
		}
	}
	return true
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
	options.workDir = m.usualDir
}

func startMillion(work string, clients int, setup func(edges int) *System) *millionRun {
	dir, err := os.MkdirTemp(options.workDir, work+time.Now().Format("-0102-150405-"))
	must(err)
	usualDir := options.workDir
	options.workDir = dir // the logs must hold only this run
	edges := (clients-1)/clientsPerEdge() + 1
	if work == devicesWork { // The other edges need room for the devices of the killed one.
		edges = max(edges, min(edges+1, 10))
	}
	s := setup(edges)
	fmt.Fprintf(os.Stderr, "\n%s with %d clients; the logs are in %s\n", s.name, clients, dir)
	firstEdge := len(s.servers) - edges
	m := &millionRun{work: work, system: s, clients: clients, store: s.servers[:firstEdge],
		edges: s.servers[firstEdge:], apiAddrs: s.addrs, usualDir: usualDir}
	s.start()
	if s.voterAddrs != nil {
		m.apiAddrs, m.logs = s.voterAddrs, newPeerLogs(s.servers)
		m.logs.readEvents() // the start belongs to no step
	}
	return m
}
