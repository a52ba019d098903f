// As much of MQTT 3.1.1 as the workloads need: QoS 0 and 1, and no keep-alive.

package main

import (
	"encoding/binary"
	"fmt"
	"strings"
)

// The first bytes of packets.
const (
	mqttConnect   = 0x10
	mqttConnAck   = 0x20
	mqttPublish   = 0x30
	mqttPubAck    = 0x40
	mqttSubscribe = 0x82
	mqttSubAck    = 0x90
	mqttPing      = 0xC0
	mqttPong      = 0xD0
)

// The flags of PUBLISH and of CONNECT.
const (
	mqttRetain, mqttQoS1                          = 0x01, 0x02
	mqttCleanSession, mqttRetainedWill, mqttLogin = 0x02, 0x2C, 0xC0 // the will has QoS 1
)

func mqttPacket(first byte, body []byte) []byte {
	return append(binary.AppendUvarint([]byte{first}, uint64(len(body))), body...)
}

func mqttText(dst []byte, text string) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(text))), text...)
}

// mqttTopic encodes the name of a channel, whose dots become levels.
func mqttTopic(dst []byte, channel string) []byte {
	return mqttText(dst, strings.ReplaceAll(channel, ".", "/"))
}

// connectPacket takes the client id, and then the fields that the flags announce.
func connectPacket(flags byte, fields ...string) []byte {
	const version = 4
	body := append(mqttText(nil, "MQTT"), version, flags, 0, 0)
	for _, field := range fields {
		body = mqttText(body, field)
	}
	return mqttPacket(mqttConnect, body)
}

func subscribePacket(channel string, qos byte) []byte {
	return mqttPacket(mqttSubscribe, append(mqttTopic([]byte{0, 1}, channel), qos))
}

// publishPacket has the packet identifier 2 if it needs one, since subscribePacket has 1.
func publishPacket(flags byte, channel string, data []byte) []byte {
	body := mqttTopic(nil, channel)
	if flags&mqttQoS1 != 0 {
		body = append(body, 0, 2)
	}
	return mqttPacket(mqttPublish|flags, append(body, data...))
}

// retainedPublish ends with a ping, whose response stands in for the acknowledgement that QoS 0 lacks.
func retainedPublish(topic string, data []byte) []byte {
	return append(publishPacket(mqttRetain, topic, data), mqttPing, 0)
}

func (e *Engine) greetMQTT(c *Conn) {
	c.state, c.repliesDue = stateGreeting, 1
	var qos byte
	switch {
	case e.connectPacket != nil:
		e.send(c, e.connectPacket(c))
	case c.sub.Session != "":
		qos = 1
		e.send(c, connectPacket(0, c.sub.Session))
	default:
		e.send(c, connectPacket(mqttCleanSession, fmt.Sprintf("bench%d", c.fd)))
	}
	if c.sub.Channel != "" {
		c.repliesDue = 2
		e.send(c, subscribePacket(c.sub.Channel, qos))
	}
}

func (e *Engine) takePublishMQTT(c *Conn, first byte, body []byte) {
	data := body[2+binary.BigEndian.Uint16(body):]
	if first&mqttQoS1 != 0 {
		e.send(c, []byte{mqttPubAck, 2, data[0], data[1]})
		data = data[2:]
	}
	c.got++
	e.pubs++
	if e.onPub != nil {
		e.onPub(c, data)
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
		switch first, body, result := p[0], p[1+n:size], p[size-1]; {
		case first&0xF0 == mqttPublish:
			e.takePublishMQTT(c, first, body)
		case first == mqttPubAck:
			e.onReply(c, uint32(binary.BigEndian.Uint16(body)), true, nil)
		case first == mqttPong:
			e.onReply(c, 0, true, nil)
		case first == mqttSubAck && c.state == stateReady: // a later subscription, which asks for QoS 1
			e.onReply(c, 0, result == 1, body)
		case first == mqttConnAck && result == 0, first == mqttSubAck && result <= 1:
			if c.repliesDue--; c.repliesDue == 0 {
				e.nowReady(c, body)
			}
		default:
			e.lost(c, fmt.Sprintf("not understood: % x", p[:min(size, 16)]))
		}
		p = p[size:]
		used += size
	}
	return used
}
