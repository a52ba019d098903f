// Publishes that are encoded once, so that sending one costs only a copy.

package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

const (
	idFirst             = 100000000 // ids have nine digits, so a template is overwritten in place
	publishesRemembered = 1 << 16   // a publisher knows the time and channel of this many
)

// Template is a publish ready to be sent: only the id and, if wanted, the time are filled in.
type Template struct {
	b            []byte
	idAt, timeAt int
	hasTime      bool
}

// payload makes JSON data of exactly size bytes. With timed, it has room for a time.
func payload(size int, timed bool) []byte {
	head := `{"m":"`
	if timed {
		head = `{"t":1000000000000000000,"m":"`
	}
	n := size - len(head) - 2
	if n < 1 {
		panic("payload too small")
	}
	b := []byte(head)
	for i := 0; i < n; i++ {
		b = append(b, "abcdefghijklmnopqrstuvwxyz0123456789"[(i*7)%36])
	}
	return append(b, '"', '}')
}

func template(proto Proto, publisher int, channel string, data []byte, ack bool) Template {
	var t Template
	switch proto {
	case Centrifuge:
		b := []byte(`{"id":100000000,"publish":{"channel":"` + channel + `","data":`)
		b = append(append(b, data...), '}', '}')
		t.b = frame(nil, b)
		t.idAt = bytes.Index(t.b, []byte("100000000"))
	case MQTT:
		t.b, t.idAt = publishPacket(0, channel, data), -1
		if ack {
			t.b = publishPacket(mqttQoS1, channel, data)
			t.idAt = len(t.b) - len(data) - 2
		}
	default:
		reply := ""
		if ack {
			reply = fmt.Sprintf("%s%d.100000000 ", inbox, publisher)
		}
		b := []byte(fmt.Sprintf("PUB %s %s%d\r\n", channel, reply, len(data)))
		b = append(append(b, data...), '\r', '\n')
		if proto == NatsWS {
			b = frame(nil, b)
		}
		t.b = b
		t.idAt = bytes.Index(t.b, []byte("100000000 "))
	}
	if i := bytes.Index(t.b, []byte(`{"t":1000000000000000000`)); i >= 0 {
		t.hasTime, t.timeAt = true, i+5
	}
	return t
}

// templates encodes a publish for each of n channels, named prefix.0, prefix.1, ...
func templates(s *System, publisher int, prefix string, n, size int, timed, ack bool) []Template {
	data := payload(size, timed)
	out := make([]Template, n)
	for i := range out {
		out[i] = template(s.proto, publisher, fmt.Sprintf("%s.%d", prefix, i), data, ack)
	}
	return out
}

// Dunlin's trees. Only the second keeps last values.
const liveTree, valueTree = "@live", "@state"

// deviceChannel names a channel with three levels in the system's own syntax.
func deviceChannel(s *System, tree, device string) string {
	switch s.proto {
	case Centrifuge:
		return tree + ":devices/" + device + "/state"
	case MQTT:
		return "devices/" + device + "/state"
	default:
		return "devices." + device + ".state"
	}
}

// devicePattern matches the deviceChannel of every device.
func devicePattern(s *System, tree string) string {
	if s.proto == Centrifuge || s.proto == MQTT {
		return deviceChannel(s, tree, "+")
	}
	return deviceChannel(s, tree, "*")
}

// deviceTemplates encodes a publish for each of n devices.
func deviceTemplates(s *System, tree string, n int) []Template {
	data := payload(messageBytes, false)
	out := make([]Template, n)
	for i := range out {
		channel := deviceChannel(s, tree, fmt.Sprint(i))
		out[i] = template(s.proto, firstPublisher, channel, data, false)
		if s.proto == MQTT && tree == valueTree {
			out[i].b = retainedPublish(channel, data)
		}
	}
	return out
}

func putDigits(b []byte, v uint64) {
	for i := len(b) - 1; i >= 0; i-- {
		b[i] = byte('0' + v%10)
		v /= 10
	}
}

// publish queues a message, which is sent at the end of the turn.
func (e *Engine) publish(c *Conn, t *Template, id uint32, at int64) {
	k := len(c.out)
	c.out = append(c.out, t.b...)
	if t.idAt >= 0 && c.proto == MQTT {
		binary.BigEndian.PutUint16(c.out[k+t.idAt:], uint16(id))
	} else if t.idAt >= 0 {
		putDigits(c.out[k+t.idAt:k+t.idAt+9], uint64(id))
	}
	if t.hasTime {
		putDigits(c.out[k+t.timeAt:k+t.timeAt+19], uint64(1e18+at))
	}
	e.queueFlush(c)
}

// sentAt reads the time that publish wrote, or returns 0.
func sentAt(line []byte) int64 {
	i := bytes.Index(line, []byte(`{"t":1`))
	if i < 0 || len(line) < i+24 {
		return 0
	}
	var v uint64
	for _, d := range line[i+5 : i+24] {
		v = v*10 + uint64(d-'0')
	}
	return int64(v - 1e18)
}
