// XdpFilter: the XDP program that selects the frames for a net_af_xdp device.
//
// The kernel keeps all other frames, so its TCP connections work without this process and close
// when it exits. The program is attached through a BPF link, which the kernel removes at any exit.
//
// By itself, the driver would attach libxdp's program, which takes all frames and outlives a crash.
// Its only alternative, xdp_prog=, takes a fixed object file and also outlives a crash. This
// component therefore interposes on libxdp's xsk_socket__create(), to disable the default program
// and to record the sockets. Its symbols must be in the global scope when EAL loads the driver.
//
// Owned by SharedDevice. Use it at startup, from one thread at a time.
#pragma once

#include <expected>
#include <optional>
#include <string>

#include "io/dpdk/rtnetlink.h"

namespace starling::io {

class XdpFilter {
 public:
  // Steers frames from `interface` to the sockets that the driver has opened since the last call.
  // With `only`, these are the unfragmented datagrams for that address, up to 1,500 bytes and
  // without IP options; a wildcard stands for the interface's current addresses. With nullopt, they
  // are all frames. Attaches no program if there is no such socket, as with another driver or with
  // xdp_prog=. The error names the step that failed and the remedy.
  static std::expected<XdpFilter, std::string> attach(InterfaceIndex interface,
                                                      const std::optional<LocalAddress>& only);

 private:
  File sockets_, program_, link_;
};

}  // namespace starling::io
