// W7p: a Python backend publishes to the users of W7 through each system's own library. The users and the backend
// connect to three voters, or to two nodes of Centrifugo. acked_cpu_s is the publishes per CPU-second of the servers,
// and python_us is the user and system time that the backend's process takes for one publish.

package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const pythonCallers = 64

// pythonBackend is a process of backend.py.
type pythonBackend struct {
	Server
	input  io.Writer
	counts chan uint64 // its replies; closed when it has ended
}

func startPythonBackend(s *System, style string) *pythonBackend {
	library := "cent"
	if strings.HasPrefix(s.name, "dunlin") {
		library = "dunlin"
	}
	b := &pythonBackend{Server: Server{name: "python-backend"}, counts: make(chan uint64, 1)}
	b.cmd = exec.Command(filepath.Join(options.bin, "python/bin/python"), "-B",
		filepath.Join(options.source, "tests/rivals/backend.py"), "--library", library, "--style", style,
		"--callers", strconv.Itoa(pythonCallers), "--users", strconv.Itoa(users), "--key", apiKey,
		"--data", string(payload(messageBytes, false)))
	for _, addr := range s.addrs {
		b.cmd.Args = append(b.cmd.Args, "http://"+addr)
	}
	log, err := os.OpenFile(b.logPath(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	must(err)
	defer log.Close()
	b.cmd.Stderr = log
	b.cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(options.source, "clients/python"))
	b.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	b.input, err = b.cmd.StdinPipe()
	must(err)
	output, err := b.cmd.StdoutPipe()
	must(err)
	must(b.cmd.Start())
	go b.readCounts(output)
	return b
}

func (b *pythonBackend) readCounts(output io.Reader) {
	defer close(b.counts)
	for {
		var count uint64
		if _, err := fmt.Fscanln(output, &count); err != nil {
			return
		}
		b.counts <- count
	}
}

// publish lets the backend work for the given seconds, and returns the number of its publishes. It fails the row
// unless each of them has reached its user once.
func (b *pythonBackend) publish(r *Row, e *Engine, seconds float64) float64 {
	before, count, replied := e.pubs, uint64(0), false
	fmt.Fprintln(b.input, seconds) // if the process has ended, the missing reply shows it
	e.run(time.Duration(seconds*float64(time.Second))+time.Minute, func() bool {
		select {
		case count, replied = <-b.counts:
			return true
		default:
			return false
		}
	})
	if !replied {
		r.fail("the backend has failed; see %s", b.logPath())
		return 0
	}
	checkDeliveries(r, e, before+count)
	return float64(count)
}

func (b *pythonBackend) measure(r *Row, s *System, e *Engine) *Row {
	before, pythonBefore := sampleUsage(s.pids()), processCPU(b.cmd.Process.Pid)
	acked := b.publish(r, e, scaled(2))
	usage, python := usageSince(before, s.pids()), processCPU(b.cmd.Process.Pid)-pythonBefore
	r.value("acked_s", acked/usage.wall).value("acked_cpu_s", usage.perCPUSecond(acked))
	r.value("python_us", 1e6*python/max(acked, 1))
	usage.client += python // or the backend would count as a disturbance
	usage.addTo(r)
	return r
}

func measurePython(s *System) {
	s.start()
	defer s.stop()
	e := newEngine()
	defer e.destroy()
	describe := func(style string) *Row {
		return row("W7p").text("system", s.name).count("clients", users).text("style", style)
	}
	if err := subscribeAll(e, s, users, userChannel); err != nil {
		emit(describe("asyncio").fail("%v", err))
		return
	}
	misplaced := 0
	e.onPub = func(c *Conn, line []byte) {
		if offsetOf(line) != c.got {
			misplaced++
		}
	}
	for _, style := range []string{"asyncio", "threads"} {
		b, r := startPythonBackend(s, style), describe(style)
		// The library opens its connections, and each channel gets its first message, before the measurement.
		for warm := false; !warm && !r.failed(); warm = e.pubs >= users {
			b.publish(r, e, 0.5)
		}
		if !r.failed() {
			r = measureWindows(repetitions(2), func() *Row { return b.measure(describe(style), s, e) })
		}
		b.kill()
		if misplaced > 0 {
			r.fail("%d messages were out of order", misplaced)
		}
		emit(r)
		if r.failed() {
			return
		}
	}
}

func workPython() {
	for _, s := range chosen(Dunlin{voters: 3, key: true, sync: "always"}.system(),
		Centrifugo{nodes: 2, redis: redisInMemory}.system()) {
		measurePython(s)
	}
}
