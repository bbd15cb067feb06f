package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

// The work of a starling shard's poll, done by a real memberlist node.
//
// Pings go through ingestPacket, and the transport drops the acks. As in starling's benchmark, this
// covers everything but the system calls. Alives are unpacked from their compound message and
// passed to handleAlive, which decodes and applies them. memberlist normally has a channel and a
// goroutine between those two steps; omitting them favors memberlist.

// nullTransport drops all outgoing packets and receives none.
type nullTransport struct {
	packets chan *memberlist.Packet
	streams chan net.Conn
	sent    int
}

func (t *nullTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(127, 0, 0, 1), 7946, nil
}

func (t *nullTransport) WriteTo([]byte, string) (time.Time, error) {
	t.sent++
	return time.Now(), nil
}

func (t *nullTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

func (t *nullTransport) StreamCh() <-chan net.Conn { return t.streams }

func (t *nullTransport) DialTimeout(string, time.Duration) (net.Conn, error) {
	return nil, fmt.Errorf("null transport")
}

func (t *nullTransport) Shutdown() error { return nil }

const (
	alivesPerPacket = 20
	packetsPerPoll  = 32
	wideIncarnation = 0x10000 // the smallest value encoded in four bytes
)

var sender = &net.UDPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 7946}

func pings(name string, key []byte) {
	transport := &nullTransport{packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	list := nodeWith(func(config *memberlist.Config) {
		config.Transport, config.EnableCompression = transport, false
		if key != nil {
			ring, err := memberlist.NewKeyring(nil, key)
			check(err)
			config.Keyring = ring
		}
	})
	defer list.Shutdown()
	packets := [][]byte{}
	for number := 0; number < packetsPerPoll; number++ {
		packet := encoded(pingKind, &ping{SeqNo: 123456 + uint32(number), Node: "bench", SourceAddr: []byte{10, 0, 0, 1},
			SourcePort: 7946, SourceNode: "node-000001"})
		if key != nil {
			var sealed bytes.Buffer
			check(encryptPayload(1, key, packet, nil, &sealed))
			packet = sealed.Bytes()
		}
		packets = append(packets, packet)
	}
	buffer := make([]byte, 2048)
	poll := func() {
		for _, packet := range packets {
			// Decryption overwrites the packet.
			ingestPacket(list, buffer[:copy(buffer, packet)], sender, time.Now())
		}
	}
	poll()
	if transport.sent != packetsPerPoll {
		check(fmt.Errorf("only %d of %d pings were acked", transport.sent, packetsPerPoll))
	}
	measureMany(name, packetsPerPoll, poll)
}

// alivePackets returns the bodies of compound messages of 20 alives each. Together they name each
// of the members first..first+count-1 once, in random order.
func alivePackets(first, count int, incarnation uint32) [][]byte {
	packets := [][]byte{}
	parts := [][]byte{}
	for _, number := range rand.New(rand.NewSource(7)).Perm(count) {
		one := aliveOf(first+number, incarnation)
		parts = append(parts, encoded(aliveKind, &one))
		if len(parts) == alivesPerPacket {
			packets = append(packets, makeCompoundMessage(parts).Bytes()[1:])
			parts = parts[:0]
		}
	}
	return packets
}

func apply(list *memberlist.Memberlist, packet []byte) {
	_, parts, err := decodeCompoundMessage(packet)
	check(err)
	for _, part := range parts {
		handleAlive(list, part[1:], sender)
	}
}

func nodeKnowing(packets [][]byte) *memberlist.Memberlist {
	list := quietNode()
	for _, packet := range packets {
		apply(list, packet)
	}
	if list.NumMembers() != len(packets)*alivesPerPacket+1 {
		check(fmt.Errorf("%d members after %d packets", list.NumMembers(), len(packets)))
	}
	return list
}

func known(members int) {
	packets := alivePackets(0, members, wideIncarnation)
	list := nodeKnowing(packets)
	defer list.Shutdown()
	next := 0
	measureMany(fmt.Sprintf("alives_known_%d", members), alivesPerPacket, func() {
		apply(list, packets[next])
		next = (next + 1) % len(packets)
	})
	// Updates: each packet has a higher incarnation than all before it.
	offsets := make([][]int, len(packets))
	key := []byte("Incarnation\xce")
	for i, packet := range packets {
		for at := bytes.Index(packet, key); at >= 0; {
			at += len(key)
			offsets[i] = append(offsets[i], at)
			further := bytes.Index(packet[at:], key)
			if further < 0 {
				break
			}
			at += further
		}
		if len(offsets[i]) != alivesPerPacket {
			check(fmt.Errorf("%d incarnations in a packet", len(offsets[i])))
		}
	}
	incarnation := uint32(wideIncarnation)
	measureMany(fmt.Sprintf("alives_newer_%d", members), alivesPerPacket, func() {
		incarnation++
		for _, at := range offsets[next] {
			binary.BigEndian.PutUint32(packets[next][at:], incarnation)
		}
		apply(list, packets[next])
		next = (next + 1) % len(packets)
	})
}

func newMembers(members int) {
	before := alivePackets(0, members, 1)
	fresh := alivePackets(members, members, 1)
	var list *memberlist.Memberlist
	measureOnce(fmt.Sprintf("alives_new_%d", members), members, func() func() {
		if list != nil {
			check(list.Shutdown())
		}
		list = nodeKnowing(before)
		return func() {
			for _, packet := range fresh {
				apply(list, packet)
			}
		}
	})
	if list != nil {
		check(list.Shutdown())
	}
}

func shards() {
	pings("shard_poll_32_pings_per_packet", nil)
	pings("shard_poll_32_pings_sealed_per_packet", append([]byte{1, 2, 3}, make([]byte, 13)...))
	same := alivePackets(0, alivesPerPacket, 1)
	list := nodeKnowing(same)
	measure("compound_20_alives_decode_and_apply_known", func() { apply(list, same[0]) })
	check(list.Shutdown())
	for _, members := range []int{10000, 100000} {
		known(members)
		newMembers(members)
	}
}
