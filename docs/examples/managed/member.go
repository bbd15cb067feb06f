// Joins a cluster, lists its members and responds to queries: member NAME BIND SEED KEY
package main

// #cgo pkg-config: starling
// #include <starling/starling.h>
// #include <stdlib.h>
import "C"

import (
	"fmt"
	"log"
	"os"
	"runtime"
	"unsafe"
)

func check(result C.int) int {
	if result < 0 {
		log.Fatal(C.GoString(C.starling_last_error()))
	}
	return int(result)
}

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: member NAME BIND SEED KEY")
	}
	runtime.LockOSThread() // starling_last_error() is per thread
	config := C.starling_config_new()
	defer C.starling_config_free(config)
	for i, name := range []string{"node_name", "bind", "start_join", "encrypt_key"} {
		key, value := C.CString(name), C.CString(os.Args[i+1])
		C.starling_config_set(config, key, value)
		C.free(unsafe.Pointer(key))
		C.free(unsafe.Pointer(value))
	}
	var node *C.starling_node
	check(C.starling_start(config, &node))
	defer C.starling_stop(node, 5000)

	var members *C.starling_member
	count := check(C.starling_members(node, &members))
	for _, member := range unsafe.Slice(members, count) {
		fmt.Println(C.GoString(member.name))
	}
	C.starling_free(unsafe.Pointer(members))

	pong := []byte("pong")
	event := C.starling_event{size: C.sizeof_starling_event}
	for event.kind != C.STARLING_NAME_LOST {
		result := C.starling_next_event(node, &event, -1)
		if result == C.STARLING_EINTR {
			continue // the Go runtime handles signals of its own
		}
		if check(result) == 1 && event.kind == C.STARLING_QUERY {
			C.starling_respond(node, event.query_id, unsafe.Pointer(&pong[0]), C.size_t(len(pong)))
		}
	}
}
