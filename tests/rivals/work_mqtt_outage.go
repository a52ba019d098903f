// W16: the server of a persistent MQTT subscriber gets kill -9, and the subscriber connects to the next within 5 ms.
//
// A publisher at the third server sends a numbered message with QoS 1 every 5 ms. Every round has a fresh system,
// and the rounds kill the servers in turn. The pause is that of the worst round, and the counts are sums.
//
//	longest_pause_ms  the longest time without a new message, from the last one before the kill
//	lost              acknowledged messages that had not arrived 10 s after the last publish
//	repeated          messages that arrived again, which QoS 1 allows
//	out_of_order      messages that first arrived after a later one

package main

import (
	"fmt"
	"strings"
	"time"
)

const (
	sessionInterval = 5 * time.Millisecond
	sessionChannel  = "w16.0"
	sessionWindow   = 64 // unacknowledged publishes
)

// sessionRound is one kill. A message's number is also its packet identifier, and a round is too short to use all.
type sessionRound struct {
	system                *System
	engine                *Engine
	subscriber, publisher *Conn
	nextAddr              string
	publishing            bool
	sent, highest         uint64
	unacked, missing      map[uint64]bool
	lastAt, pause         int64
	repeated, outOfOrder  int
}

func (r *sessionRound) publish(number uint64) {
	t := template(MQTT, 0, sessionChannel, fmt.Append(nil, number), true)
	r.engine.publish(r.publisher, &t, uint32(number), 0)
}

// tick also replaces a connection that the server has closed or refused.
func (r *sessionRound) tick() {
	r.engine.timerAt(now() + int64(sessionInterval))
	if r.subscriber.state == stateClosed {
		r.subscriber = r.engine.dial(0, r.system, r.nextAddr, Sub{Session: r.subscriber.sub.Session})
	}
	if r.publisher.state == stateClosed {
		r.publisher = r.engine.dial(firstPublisher, r.system, r.publisher.addr, Sub{})
	}
	if r.publishing && r.publisher.state == stateReady && len(r.unacked) < sessionWindow {
		r.sent++
		r.unacked[r.sent], r.missing[r.sent] = true, true
		r.publish(r.sent)
	}
}

func (r *sessionRound) repeatUnacked(c *Conn, _ []byte) {
	for number := uint64(1); c == r.publisher && number <= r.sent; number++ {
		if r.unacked[number] {
			r.publish(number)
		}
	}
}

func (r *sessionRound) takeMessage(_ *Conn, data []byte) {
	number := leadingNumber(data)
	if !r.missing[number] {
		r.repeated++
		return
	}
	delete(r.missing, number)
	if number < r.highest {
		r.outOfOrder++
		return
	}
	r.highest, r.pause, r.lastAt = number, max(r.pause, now()-r.lastAt), now()
}

// killSubscribersServer adds one round to the row.
func killSubscribersServer(result *Row, s *System, victim int) {
	s.start()
	defer s.stop()
	e := newEngine()
	defer e.destroy()
	addr := func(after int) string { return s.addrs[(victim+after)%len(s.addrs)] }
	r := &sessionRound{system: s, engine: e, nextAddr: addr(1), publishing: true, unacked: map[uint64]bool{},
		missing: map[uint64]bool{}, publisher: e.dial(firstPublisher, s, addr(2), Sub{}),
		subscriber: e.dial(0, s, addr(0), Sub{Session: "w16", Channel: sessionChannel})}
	e.onTimer, e.onReady, e.onPub = r.tick, r.repeatUnacked, r.takeMessage
	e.onReply = func(_ *Conn, id uint32, _ bool, _ []byte) { delete(r.unacked, uint64(id)) }
	const warmUp, afterwards = 200, 400 // messages; a second pause may follow the first
	if e.run(20*time.Second, func() bool { return e.ready == 2 }) {
		r.tick()
	}
	if !e.run(20*time.Second, func() bool { return r.highest >= warmUp }) || e.closed > 0 {
		result.fail("the system did not work before the kill: %s", e.why)
		return
	}
	r.pause = 0
	s.servers[victim].signalKill()
	if goal := r.sent + afterwards; !e.run(outageTimeMax, func() bool { return r.highest >= goal }) {
		r.pause = max(r.pause, now()-r.lastAt)
	}
	r.publishing = false
	e.run(10*time.Second, func() bool { return len(r.unacked)+len(r.missing) == 0 })
	for number := range r.unacked {
		delete(r.missing, number)
	}
	add := func(key string, n int) { result.count(key, int(result.number(key))+n) }
	result.value("longest_pause_ms", max(result.number("longest_pause_ms"), float64(r.pause)/1e6))
	add("rounds", 1)
	add("lost", len(r.missing))
	add("repeated", r.repeated)
	add("out_of_order", r.outOfOrder)
}

func workOutageMQTT() {
	for _, s := range chosen(Dunlin{voters: 3, key: true, sync: "background", mqtt: true}.system(), natsMQTT()) {
		r := row("W16").text("system", s.name)
		for i := 0; i < repetitions(3) && !r.failed(); i++ {
			killSubscribersServer(r, s, i%len(s.servers))
		}
		if strings.HasPrefix(s.name, "dunlin") && r.number("lost")+r.number("out_of_order") > 0 {
			r.fail("Dunlin guarantees that no message is lost or out of order")
		}
		emit(r)
	}
}
