// The clients of W11, W17 and W19. The limit of open files holds for each process, so this program starts itself once
// for each server's clients. Such a process checks every message, and writes its counts as JSON lines when they change.

package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	clientsCommand = "million-clients"
	certVariable   = "DUN_RIVALS_CERT"
	commonChannel  = "all"
	userPrefix     = "user."
	connectingMax  = 32 // in one process
	reportInterval = 100 * time.Millisecond
)

// ClientCounts describes some clients. A client completes step 0 by subscribing, and step n by receiving message n.
type ClientCounts struct {
	Completed    [len(millionSteps)]int
	Abandoned    [len(millionSteps)]int // clients that ended before they had completed the step
	Closed       int
	Unsubscribed int
	Repeated     int
	Misplaced    int // messages that came after a later one, in the wrong channel, or to the wrong user
	Retries      int // subscribes that got a temporary error
	Returned     int
	Redelivered  int
	Why          string // the reason why the first client ended
}

func (c *ClientCounts) add(other *ClientCounts) {
	for step := range c.Completed {
		c.Completed[step] += other.Completed[step]
		c.Abandoned[step] += other.Abandoned[step]
	}
	c.Closed += other.Closed
	c.Unsubscribed += other.Unsubscribed
	c.Repeated += other.Repeated
	c.Misplaced += other.Misplaced
	c.Retries += other.Retries
	c.Returned += other.Returned
	c.Redelivered += other.Redelivered
	c.Why = cmp.Or(c.Why, other.Why)
}

// settled returns the number of clients for which a step need not wait any longer.
func (c *ClientCounts) settled(step int) int { return c.Completed[step] + c.Abandoned[step] }

// ClientProcess is the parent's view of one process.
type ClientProcess struct {
	cmd    *exec.Cmd
	count  int
	counts atomic.Pointer[ClientCounts]
}

// startClientProcess gives the process a low priority, because real clients take no time from the servers.
// But W11t lasts until the first pings, and at that priority a client misses the pong timeout during a broadcast.
// The clients connect to the first of addrs.
func startClientProcess(work string, addrs []string, firstUser, count int) *ClientProcess {
	self, err := os.Executable()
	must(err)
	nice := "12"
	if work == millionWithTLS {
		nice = "0"
	}
	p := &ClientProcess{count: count, cmd: exec.Command("nice", "-n", nice, self, clientsCommand,
		fmt.Sprintf("%s %s %d %d", work, strings.Join(addrs, ","), firstUser, count))}
	p.counts.Store(&ClientCounts{})
	p.cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=30", certVariable+"="+certificate().certPEM)
	p.cmd.Stderr = os.Stderr
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	output, err := p.cmd.StdoutPipe()
	must(err)
	must(p.cmd.Start())
	go func() {
		for lines := json.NewDecoder(output); ; {
			var counts ClientCounts
			if lines.Decode(&counts) != nil {
				return // the parent notices by itself that the process has ended
			}
			p.counts.Store(&counts)
		}
	}()
	return p
}

type millionClients struct {
	engine        *Engine
	firstUser     int
	subscriptions []uint8 // how many each client has
	completed     []uint8 // each client has a bit for each step
	retries       []func()
	counts        ClientCounts
}

const commonID, ownID = 2, 3 // the ids of the two subscribe commands

func (m *millionClients) subscribeCommand(c *Conn, id uint32) string {
	if id == commonID {
		return fmt.Sprintf(`{"id":%d,"subscribe":{"channel":"%s"}}`, id, commonChannel)
	}
	return fmt.Sprintf(`{"id":%d,"subscribe":{"channel":"%s%d"}}`, id, userPrefix, m.firstUser+c.idx)
}

func (m *millionClients) completeStep(c *Conn, step uint64) {
	m.completed[c.idx] |= 1 << step
	m.counts.Completed[step]++
}

func (m *millionClients) takeReply(c *Conn, id uint32, ok bool, line []byte) {
	switch {
	case ok:
		if m.subscriptions[c.idx]++; m.subscriptions[c.idx] == 2 {
			m.completeStep(c, 0)
			c.out = append([]byte(nil), c.out...) // frees the buffer of the handshake
		}
	case bytes.Contains(line, []byte(`"temporary":true`)):
		m.counts.Retries++
		m.retries = append(m.retries, func() { m.engine.send(c, []byte(m.subscribeCommand(c, id))) })
	default:
		m.engine.lost(c, "refused: "+string(line))
	}
}

func numberAfter(line []byte, mark string) uint64 {
	_, rest, _ := bytes.Cut(line, []byte(mark))
	return leadingNumber(rest)
}

func (m *millionClients) isMeantFor(c *Conn, step uint64, line []byte) bool {
	if step == 0 || step >= uint64(len(millionSteps)) {
		return false
	}
	if millionSteps[step].broadcast {
		return bytes.HasPrefix(line[len(pushHead):], []byte(commonChannel+`"`))
	}
	user := uint64(m.firstUser + c.idx)
	return numberAfter(line, userPrefix) == user && numberAfter(line, `"to":`) == user
}

func (m *millionClients) takeMessage(c *Conn, line []byte) {
	step := numberAfter(line, `"step":`)
	switch fromStep := m.completed[c.idx] >> step; {
	case !m.isMeantFor(c, step, line):
		m.counts.Misplaced++
	case fromStep&1 != 0:
		m.counts.Repeated++
	case fromStep != 0:
		m.counts.Misplaced++
	default:
		m.completeStep(c, step)
	}
}

// takeEnd also gets the end of a subscription, for which the engine closes the connection.
func (m *millionClients) takeEnd(c *Conn, why string) {
	if strings.Contains(why, `"unsubscribe":`) {
		m.counts.Unsubscribed++
	} else {
		m.counts.Closed++
	}
	m.counts.Why = m.engine.why
	for step := range millionSteps {
		if m.completed[c.idx]&(1<<step) == 0 {
			m.counts.Abandoned[step]++
		}
	}
}

// bindToOwnAddress gives a user a loopback address. With one address for all, connect() searches long for a port.
func bindToOwnAddress(fd, user int) {
	const bindAddressNoPort = 24 // IP_BIND_ADDRESS_NO_PORT
	must(syscall.SetsockoptInt(fd, syscall.IPPROTO_IP, bindAddressNoPort, 1))
	must(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, byte(1 + user>>16), byte(user >> 8), byte(user)}}))
}

// runClientProcess runs until the parent kills it. While nothing arrives, it does not wake up.
func runClientProcess(arguments string) {
	var work, list string
	var count int
	e, system := newEngine(), &System{proto: MQTT}
	m := millionClients{engine: e}
	_, err := fmt.Sscan(arguments, &work, &list, &m.firstUser, &count)
	must(err)
	addrs := strings.Split(list, ",")
	m.subscriptions, m.completed = make([]uint8, count), make([]uint8, count)
	e.onReply, e.onPub, e.onClosed = m.takeReply, m.takeMessage, m.takeEnd
	e.beforeConnect = func(c *Conn) { bindToOwnAddress(c.fd, m.firstUser+c.idx) }
	e.firstCommands = func(c *Conn) string {
		return m.subscribeCommand(c, commonID) + "\n" + m.subscribeCommand(c, ownID)
	}
	var reported ClientCounts
	reportIsDue := false
	e.onTimer = func() {
		reported, reportIsDue = m.counts, false
		must(json.NewEncoder(os.Stdout).Encode(reported))
		retries := m.retries
		m.retries = nil // A retry can fail at once.
		for _, retry := range retries {
			retry()
		}
	}
	connecting := handshakesMax
	switch work {
	case fleetWork:
		m.becomeFleet()
	case devicesWork:
		m.becomeDevices(addrs)
	default:
		system.proto, connecting = Centrifuge, connectingMax
	}
	if work == millionWithTLS {
		system.tls = trusting([]byte(os.Getenv(certVariable)))
	}
	for opened := 0; ; e.poll(-1) {
		for ; opened < min(count, m.counts.settled(0)+connecting); opened++ {
			e.dial(opened, system, addrs[0], Sub{})
		}
		if !reportIsDue && m.counts != reported {
			reportIsDue = true
			e.timerAt(now() + int64(reportInterval))
		}
	}
}
