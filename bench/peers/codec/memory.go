package main

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"strconv"
	"unsafe"

	"github.com/hashicorp/memberlist"
)

// forgetBroadcasts empties the broadcast queue, which a quiet node never drains.
func forgetBroadcasts(list *memberlist.Memberlist) {
	field := reflect.ValueOf(list).Elem().FieldByName("broadcasts")
	(*memberlist.TransmitLimitedQueue)(unsafe.Pointer(field.Pointer())).Prune(0)
}

// resident is the resident memory of this process in bytes.
func resident() int {
	text, err := os.ReadFile("/proc/self/statm")
	check(err)
	pages, err := strconv.Atoi(string(bytes.Fields(text)[1]))
	check(err)
	return pages * os.Getpagesize()
}

// memory measures the bytes per member of a memberlist node that learned all members by gossip,
// excluding the broadcast queue. `resident` is the growth of the process, as an operator sees it.
// `live` is the growth after garbage collection and after free memory is returned to the OS, which
// is the minimum that the tables need.
func memory() {
	list := quietNode()
	runtime.GC()
	debug.FreeOSMemory()
	before := resident()
	// Encode one member at a time, so that this program retains no messages.
	for number := 0; number < *members; number++ {
		one := aliveOf(number, 1)
		handleAlive(list, encoded(aliveKind, &one)[1:], sender)
		if number%1024 == 1023 {
			forgetBroadcasts(list)
		}
	}
	forgetBroadcasts(list)
	if list.NumMembers() != *members+1 {
		check(fmt.Errorf("%d members", list.NumMembers()))
	}
	results[fmt.Sprintf("memory_%d_resident_bytes_per_member", *members)] = float64(resident()-before) / float64(*members)
	runtime.GC()
	debug.FreeOSMemory()
	results[fmt.Sprintf("memory_%d_live_bytes_per_member", *members)] = float64(resident()-before) / float64(*members)
	check(list.Shutdown())
}
