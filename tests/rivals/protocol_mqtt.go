// As much of MQTT 3.1.1 as W10 needs: clean sessions, and QoS 0.

package main

import (
	"encoding/binary"
	"fmt"
)

// The first bytes of packets.
const (
	mqttConnect   = 0x10
	mqttConnAck   = 0x20
	mqttRetained  = 0x31 // a PUBLISH with the flag RETAIN
	mqttSubscribe = 0x82
	mqttSubAck    = 0x90
	mqttPing      = 0xC0
	mqttPong      = 0xD0
)

func mqttPacket(first byte, body []byte) []byte {
	return append(binary.AppendUvarint([]byte{first}, uint64(len(body))), body...)
}

func mqttText(dst []byte, text string) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(text))), text...)
}

// retainedPublish ends with a ping, whose response stands in for the acknowledgement that QoS 0 lacks.
func retainedPublish(topic string, data []byte) []byte {
	return append(mqttPacket(mqttRetained, append(mqttText(nil, topic), data...)), mqttPing, 0)
}

func (e *Engine) greetMQTT(c *Conn) {
	const version, cleanSession = 4, 2
	head := append(mqttText(nil, "MQTT"), version, cleanSession, 0, 0) // no keep-alive
	e.send(c, mqttPacket(mqttConnect, mqttText(head, fmt.Sprintf("bench%d", c.idx))))
	c.state, c.repliesDue = stateGreeting, 1
	if c.sub.Channel != "" {
		c.repliesDue = 2
		e.send(c, mqttPacket(mqttSubscribe, append(mqttText([]byte{0, 1}, c.sub.Channel), 0)))
	}
}

// takeMQTT handles the complete packets at the start of p, and returns their length.
func (e *Engine) takeMQTT(c *Conn, p []byte) int {
	used := 0
	for len(p) >= 2 && c.state != stateClosed {
		length, n := binary.Uvarint(p[1:])
		size := 1 + n + int(length)
		if n <= 0 || len(p) < size {
			break
		}
		switch first := p[0]; {
		case first == mqttRetained:
			c.got++
			e.pubs++
		case first == mqttPong:
			e.onReply(c, 0, true, nil)
		case (first == mqttConnAck || first == mqttSubAck) && p[size-1] == 0: // the last byte is the result
			if c.repliesDue--; c.repliesDue == 0 {
				e.nowReady(c, nil)
			}
		default:
			e.lost(c, fmt.Sprintf("not understood: % x", p[:min(size, 16)]))
		}
		p = p[size:]
		used += size
	}
	return used
}
