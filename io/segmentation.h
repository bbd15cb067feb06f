// Segmentation: groups outgoing packets for UDP generic segmentation offload (GSO, UDP_SEGMENT).
//
// A datagram costs a few microseconds in the kernel, and nearly all of that cost is per send. A run
// is a sequence of consecutive packets with the same destination and size; the last packet may be
// shorter. A run is passed to the kernel in one send and arrives as separate datagrams. If the
// kernel rejects a run (for a size above the route's MTU, or a device without checksum offload),
// such runs are not formed again. A packet with TxPacket::ungrouped starts no run.
//
// Owned by a transport and used only by its shard's thread.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <span>

#include "core/api/packets.h"

namespace starling::io {

class Segmentation {
 public:
  static constexpr std::size_t segments_max = 64;       // per send; newer kernels allow more
  static constexpr std::size_t run_bytes_max = 65'507;  // maximum UDP payload over IPv4

  // Returns the length of the run at the front of `packets`, from 1 to segments_max. `packets` must
  // not be empty.
  std::size_t run(std::span<const TxPacket> packets) const;

  // Returns true if `error_number`, from sending a run, means that the kernel cannot segment the
  // run. The caller should then call refused() and send the packets individually.
  static bool is_refusal(int error_number);
  // Records that a run with segments of `segment_bytes` was rejected. EINVAL and EMSGSIZE disable
  // runs of that size and larger. Any other error disables runs of all sizes.
  void refused(int error_number, std::size_t segment_bytes);

 private:
  std::size_t segment_bytes_max_ = run_bytes_max;
};

// Storage for the UDP_SEGMENT control message, which passes the segment size to the kernel.
class SegmentHeader {
 public:
  // Attaches the control message to `message`, which must hold a run of at least two packets.
  // `segment_bytes` is the size of the first packet. `message` then points into this object, which
  // must stay in place until the kernel has read the message.
  void attach(msghdr& message, std::size_t segment_bytes);

 private:
  alignas(cmsghdr) std::array<std::byte, CMSG_SPACE(sizeof(std::uint16_t))> buffer_{};
};

}  // namespace starling::io
