// A hashicorp/memberlist program with a delegate. It has the requests and the output of
// docs/examples/memberlist.c, but prints "gone" for both a leave and a failure.
//
//	memberlist_peer NAME META ADDRESS PORT BASE64-KEY
package main

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

type broadcast struct{ key, text string }

func (b broadcast) Invalidates(other memberlist.Broadcast) bool {
	return other.(broadcast).key == b.key
}
func (b broadcast) Message() []byte { return []byte(b.text) }
func (b broadcast) Finished()       {}

type delegate struct {
	memberlist.TransmitLimitedQueue
	meta, state atomic.Value
}

func (d *delegate) NodeMeta(int) []byte    { return []byte(d.meta.Load().(string)) }
func (d *delegate) LocalState(bool) []byte { return []byte(d.state.Load().(string)) }
func (d *delegate) NotifyMsg(text []byte)  { fmt.Printf("message %s\n", text) }
func (d *delegate) MergeRemoteState(state []byte, join bool) {
	fmt.Printf("state %s %s\n", map[bool]string{true: "join", false: "periodic"}[join], state)
}
func (d *delegate) NotifyJoin(n *memberlist.Node)   { fmt.Printf("join %s %s\n", n.Name, n.Meta) }
func (d *delegate) NotifyUpdate(n *memberlist.Node) { fmt.Printf("update %s %s\n", n.Name, n.Meta) }
func (d *delegate) NotifyLeave(n *memberlist.Node)  { fmt.Printf("gone %s %s\n", n.Name, n.Meta) }
func (d *delegate) AckPayload() []byte              { return nil }
func (d *delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, payload []byte) {
	fmt.Printf("ack %s %d\n", n.Name, len(payload))
}

func (d *delegate) request(list *memberlist.Memberlist, line string) error {
	verb, rest, _ := strings.Cut(line, " ")
	name, text, _ := strings.Cut(rest, " ")
	switch verb {
	case "join":
		_, err := list.Join([]string{rest})
		return err
	case "meta":
		d.meta.Store(rest)
		return list.UpdateNode(time.Minute)
	case "state":
		d.state.Store(rest)
		return nil
	case "broadcast":
		d.QueueBroadcast(broadcast{name, text})
		return nil
	}
	for _, member := range list.Members() {
		if member.Name == name && verb == "send" {
			return list.SendBestEffort(member, []byte(text))
		} else if member.Name == name && verb == "reliable" {
			return list.SendReliable(member, []byte(text))
		}
	}
	return fmt.Errorf("unknown request or member")
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	d := &delegate{}
	d.NumNodes, d.RetransmitMult = func() int { return 2 }, 4
	d.meta.Store(os.Args[2])
	d.state.Store("")
	config := memberlist.DefaultLANConfig()
	config.Name, config.BindAddr = os.Args[1], os.Args[3]
	config.BindPort = must(strconv.Atoi(os.Args[4]))
	config.SecretKey = must(base64.StdEncoding.DecodeString(os.Args[5]))
	config.PushPullInterval = time.Second
	config.Delegate, config.Events, config.Ping = d, d, d
	config.Logger = log.New(os.Stdout, "log ", 0)
	list := must(memberlist.Create(config))

	input := bufio.NewScanner(os.Stdin)
	input.Buffer(nil, 32<<20)
	for input.Scan() {
		if err := d.request(list, input.Text()); err != nil {
			fmt.Println("done", err)
		} else {
			fmt.Println("done ok")
		}
	}
	must(0, list.Leave(time.Minute))
}
