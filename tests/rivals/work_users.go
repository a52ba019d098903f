// W7: a backend publishes over HTTP to a channel for each of 10,000 users, singly and in batches.
// The users and the backend connect to two edges of three voters, or to two nodes of Centrifugo.
// The loop is closed: each of the backend's connections has one call in flight, and waits while the
// deliveries lag behind.

package main

import (
	"bytes"
	"fmt"
	"strings"
	"time"
)

const (
	users          = 10000
	undeliveredMax = 2000
)

func userChannel(user int) string { return fmt.Sprintf("user.%d", user) }

// Calls is how the backend publishes.
type Calls struct {
	batch       int // messages in a call
	connections int
	parallel    bool // the server may run the commands of a batch in any order
}

var (
	singleCalls     = Calls{batch: 1, connections: 64}
	parallelBatches = Calls{batch: 100, connections: 8, parallel: true}
)

// encode returns the calls that send one message to each user.
func (calls Calls) encode() [][]byte {
	data := payload(messageBytes, false)
	var requests [][]byte
	var commands []string
	for user := range users {
		// The stride mixes the users of both servers in every call, and has no factor in common with their number.
		publish := fmt.Sprintf(`{"channel":"user.%d","data":%s}`, user*7919%users, data)
		if calls.batch == 1 {
			requests = append(requests, apiRequest("publish", publish))
			continue
		}
		if commands = append(commands, `{"publish":`+publish+`}`); len(commands) == calls.batch {
			body := fmt.Sprintf(`{"commands":[%s],"parallel":%[2]t,"pipeline":%[2]t}`,
				strings.Join(commands, ","), calls.parallel)
			requests, commands = append(requests, apiRequest("batch", body)), nil
		}
	}
	return requests
}

// usersRun is W7 in progress at one system.
type usersRun struct {
	system      *System
	engine      *Engine
	sent, acked uint64 // messages
	misplaced   int    // messages whose offset did not follow the one before
	refusal     string // the first response with an error

	calls     Calls
	requests  [][]byte
	next      int     // index of the next request
	free      []*Conn // the backend's connections that have no call in flight
	calledAt  []int64 // by connection
	latencies *Histogram
}

func (u *usersRun) connectBackend(calls Calls) {
	u.calls, u.requests, u.next = calls, calls.encode(), 0
	u.calledAt, u.latencies = make([]int64, calls.connections), &Histogram{}
	for _, c := range u.free {
		u.engine.close(c)
	}
	u.free = nil
	for i := range calls.connections {
		u.engine.dial(i, &System{proto: HTTP}, u.system.addrs[i%len(u.system.addrs)], Sub{})
	}
	u.engine.onReady = func(c *Conn, _ []byte) { u.free = append(u.free, c) }
	u.engine.onReply = func(c *Conn, _ uint32, ok bool, body []byte) {
		u.acked += uint64(bytes.Count(body, []byte(`"offset":`)))
		u.latencies.add(now() - u.calledAt[c.idx])
		u.free = append(u.free, c)
		if !ok && u.refusal == "" {
			u.refusal = fmt.Sprintf("%.200q", body)
		}
	}
	u.engine.run(5*time.Second, func() bool { return len(u.free) == calls.connections })
}

func (u *usersRun) call() {
	for len(u.free) > 0 && u.sent < u.engine.pubs+undeliveredMax {
		c := u.free[0]
		u.free = u.free[1:]
		u.calledAt[c.idx] = now()
		u.engine.send(c, u.requests[u.next])
		u.next = (u.next + 1) % len(u.requests)
		u.sent += uint64(u.calls.batch)
	}
}

func (u *usersRun) measure(r *Row) *Row {
	u.latencies = &Histogram{}
	before, pubs := sampleUsage(u.system.pids()), u.engine.pubs
	u.engine.runFor(scaled(3), u.call)
	usage := usageSince(before, u.system.pids())
	delivered := float64(u.engine.pubs - pubs)
	r.value("deliv_s", delivered/usage.wall).value("deliv_cpu_s", usage.perCPUSecond(delivered))
	u.latencies.addTo(r)
	usage.addTo(r)
	return r
}

// check fails the row unless every message was acknowledged, and reached its user once and in order.
func (u *usersRun) check(r *Row) {
	u.engine.run(10*time.Second, func() bool { return len(u.free) == u.calls.connections || u.engine.closed > 0 })
	if u.acked != u.sent {
		r.fail("%d of %d messages got an offset: %s%s", u.acked, u.sent, u.refusal, u.engine.why)
	}
	checkDeliveries(r, u.engine, u.sent)
	if u.misplaced > 0 {
		r.fail("%d messages were out of order", u.misplaced)
	}
}

func measureUsers(s *System, ways ...Calls) {
	s.start()
	defer s.stop()
	e := newEngine()
	defer e.destroy()
	describe := func(calls Calls) *Row {
		name := s.name
		if calls.parallel {
			name += ", parallel"
		}
		return row("W7").text("system", name).count("clients", users).count("batch", calls.batch)
	}
	if err := subscribeAll(e, s, users, userChannel); err != nil {
		emit(describe(ways[0]).fail("%v", err))
		return
	}
	run := usersRun{system: s, engine: e}
	e.onPub = func(c *Conn, line []byte) {
		if offsetOf(line) != c.got {
			run.misplaced++
		}
	}
	for _, calls := range ways {
		run.connectBackend(calls)
		// A channel's first message costs more than later ones, so each gets one before the measurement.
		e.run(time.Minute, func() bool {
			run.call()
			return e.pubs >= users || e.closed > 0 || run.refusal != ""
		})
		e.runFor(scaled(1), run.call)
		r := measureWindows(repetitions(2), func() *Row { return run.measure(describe(calls)) })
		run.check(r)
		emit(r)
		if r.failed() {
			return
		}
	}
}

func workUsers() {
	for _, s := range chosen(Dunlin{voters: 3, edges: 2, key: true}.system(),
		Dunlin{voters: 3, edges: 2, key: true, sync: "always"}.system(),
		Dunlin{voters: 3, edges: 2, key: true, sync: "always", together: true}.system(),
		Centrifugo{nodes: 2, redis: redisInMemory}.system()) {
		measureUsers(s, singleCalls, Calls{batch: 100, connections: 8}, parallelBatches)
	}
}
