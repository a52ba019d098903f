// W10: a new subscriber of a pattern gets the last value of each of 100,000 channels.
//
// all_ms is the time from opening the connection until the last value has arrived, and cpu_ms is the
// server's processor time for that. Each is the mean over the subscribers of a window, who come one after
// the other. The option scale changes the number of values.

package main

import (
	"fmt"
	"time"
)

func workValues() {
	count := max(1, int(scaled(100_000)))
	for _, s := range chosen(Dunlin{voters: 1, trees: true}.system(), mosquitto()) {
		runValues(s, count)
	}
}

func runValues(s *System, count int) {
	s.start()
	defer s.stop()
	e := newEngine()
	defer e.destroy()
	describe := func() *Row { return row("W10").text("system", s.name).count("channels", count) }
	if err := storeValues(e, s, count); err != nil {
		emit(describe().fail("%v", err))
		return
	}
	emit(measureWindows(repetitions(3), func() *Row { return measureValues(describe(), e, s, uint64(count)) }))
}

func storeValues(e *Engine, s *System, count int) error {
	const inflightMax = 200
	p := newPublisher(e, s, firstPublisher, s.addrs[0], deviceTemplates(s, valueTree, count), 0, 1)
	e.run(time.Minute, func() bool {
		for e.ready > 0 && p.inflight < inflightMax && p.sent < uint64(count) {
			p.send()
		}
		return p.acked == uint64(count) || p.failed > 0 || e.closed > 0
	})
	if p.acked != uint64(count) {
		return fmt.Errorf("%d of %d values stored (%s%s)", p.acked, count, p.firstError, e.why)
	}
	return nil
}

func measureValues(r *Row, e *Engine, s *System, count uint64) *Row {
	const subscribers = 5 // /proc counts processor time in steps of 10 ms, which is too coarse for one
	before := sampleUsage(s.pids())
	for i := range subscribers {
		c := e.dial(i, s, s.addrs[0], Sub{Channel: devicePattern(s, valueTree)})
		e.run(30*time.Second, func() bool { return c.got >= count || e.closed > 0 })
		e.close(c)
		if c.got != count {
			return r.fail("%d values instead of %d (%s)", c.got, count, e.why)
		}
	}
	u := usageSince(before, s.pids())
	r.value("all_ms", 1000*u.wall/subscribers).value("cpu_ms", 1000*u.server/subscribers)
	u.addTo(r)
	return r
}
