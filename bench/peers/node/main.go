// node runs one memberlist node that only responds, for benchmarks of ping throughput.
//
//	node ADDRESS PORT NAME     prints "ready" once listening; exits on EOF on standard input
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"strconv"

	"github.com/hashicorp/memberlist"
)

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: node ADDRESS PORT NAME")
		os.Exit(2)
	}
	port, err := strconv.Atoi(os.Args[2])
	if err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(2)
	}
	config := memberlist.DefaultLANConfig()
	config.Name = os.Args[3]
	config.BindAddr, config.AdvertiseAddr = os.Args[1], os.Args[1]
	config.BindPort, config.AdvertisePort = port, port
	config.EnableCompression = false
	config.Logger = log.New(io.Discard, "", 0)
	list, err := memberlist.Create(config)
	if err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}
	fmt.Println("ready")
	io.Copy(io.Discard, os.Stdin)
	list.Shutdown()
}
