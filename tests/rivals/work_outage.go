// W8: what clients see when a server gets kill -9.
//
// 100 clients follow 10 channels at two edges, or at two nodes of Centrifugo. A backend publishes into
// each channel every 10 ms. Every round has a fresh system and one kill, at a random moment of those 10 ms.
//
//	pause         the longest time that any client went without a new message, including those 10 ms
//	lost          acknowledged messages that a client never received, summed over the clients
//	repeated      messages that a client received again
//	disconnected  clients whose connection ended
//	unrecovered   clients that were told that they may have missed messages

package main

import (
	"math/rand/v2"
	"strings"
	"time"
)

const (
	outageClients  = 100
	outageChannels = 10
	outageTimeMax  = 60 * time.Second
)

type Outage struct {
	system  *System
	kills   string   // the kind of server, for the row
	victims []string // the servers that the rounds kill in turn
	restart bool     // the victim is started again at once, as by a service manager
}

func (o Outage) describe() *Row {
	return row("W8").text("system", o.system.name).text("kills", o.kills)
}

func (o Outage) round(victim *Server) *Row {
	s := o.system
	s.start()
	defer s.stop()
	e := newEngine()
	defer e.destroy()
	clients := connectOutageClients(e, s)
	if !clients.run(10*time.Second, func() bool { return e.ready == outageClients }) {
		return o.describe().fail("%d clients subscribed: %s", e.ready, e.why)
	}
	backend := startBackend(s.addrs)
	defer backend.stop()
	const warmUp = 100 // messages in each channel
	if !clients.run(20*time.Second, func() bool { return clients.reach(func(int) uint64 { return warmUp }) }) ||
		e.closed > 0 {
		return o.describe().fail("the system did not work before the kill: %s", e.why)
	}
	// The last message has just arrived. A kill now would never meet a publish in flight, and would hide the
	// beginning of the outage in the wait for the next one.
	killAt := now() + rand.Int64N(int64(publishInterval))
	e.timerAt(killAt)
	clients.run(time.Second, func() bool { return now() >= killAt })
	for i := range clients.all {
		clients.all[i].longestPause = 0
	}

	victim.signalKill()
	if o.restart {
		victim.kill()
		victim.start()
	}
	var atKill [outageChannels]uint64
	for channel := range atKill {
		atKill[channel] = backend.acked[channel].Load()
	}
	// The round goes on for two seconds' worth of messages, since a second pause may follow the first.
	const afterwards = 200
	if !clients.run(outageTimeMax, func() bool {
		return clients.reach(func(channel int) uint64 { return atKill[channel] + afterwards })
	}) {
		return o.describe().fail("not all clients were served again within %v: %s", outageTimeMax, e.why)
	}
	backend.ending.Store(true)
	clients.run(10*time.Second, func() bool {
		return backend.running.Load() == 0 &&
			clients.reach(func(channel int) uint64 { return backend.acked[channel].Load() })
	})
	return o.count(clients, backend)
}

func (o Outage) count(clients *OutageClients, backend *Backend) *Row {
	var pause int64
	var lost, repeated, disconnected, unrecovered int
	for i, c := range clients.all {
		pause = max(pause, c.longestPause)
		lost += c.missing(backend.acked[clients.channelOf(i)].Load())
		repeated += c.repeated
		if c.disconnected {
			disconnected++
		}
		if c.unrecovered {
			unrecovered++
		}
	}
	return o.describe().count("clients", outageClients).value("pause_ms", float64(pause)/1e6).count("lost", lost).
		count("repeated", repeated).count("disconnected", disconnected).count("unrecovered", unrecovered).
		count("retries", int(backend.retries.Load()))
}

// run reports the median of the rounds. A median would hide a rare loss, so it also reports their sums.
func (o Outage) run() *Row {
	var rounds []*Row
	var lost, repeated, longest float64
	for i := range repetitions(3) {
		r := o.round(o.system.server(o.victims[i%len(o.victims)]))
		if r.failed() {
			return r
		}
		rounds = append(rounds, r)
		lost, repeated = lost+r.number("lost"), repeated+r.number("repeated")
		longest = max(longest, r.number("pause_ms"))
	}
	r := medianRow(rounds).count("rounds", len(rounds)).value("longest_pause_ms", longest).
		count("lost_in_all", int(lost)).count("repeated_in_all", int(repeated))
	if strings.HasPrefix(o.system.name, "dunlin") && lost+repeated > 0 {
		r.fail("Dunlin guarantees that no message is lost or repeated")
	}
	return r
}

func workOutage() {
	var outages []Outage
	for _, sync := range []string{"", "always"} {
		s := Dunlin{voters: 3, edges: 2, key: true, sync: sync}.system()
		outages = append(outages,
			Outage{system: s, kills: "an edge", victims: []string{"dunlin-n4", "dunlin-n5"}},
			Outage{system: s, kills: "a voter", victims: []string{"dunlin-n1", "dunlin-n2", "dunlin-n3"}})
	}
	with := func(redis Redis) *System { return Centrifugo{nodes: 2, redis: redis}.system() }
	redis := []string{"redis"}
	outages = append(outages,
		Outage{system: with(redisInMemory), kills: "a node", victims: []string{"centrifugo-1", "centrifugo-2"}},
		Outage{system: with(redisInMemory), kills: "Redis, restarted at once", victims: redis, restart: true},
		Outage{system: with(redisWithLog), kills: "Redis, restarted at once", victims: redis, restart: true},
		Outage{system: with(redisWithSentinel), kills: "the primary of Redis", victims: redis})
	for _, outage := range outages {
		if wanted(outage.system) {
			emit(outage.run())
		}
	}
}
