// Decodes a capture file (pcap or pcapng) to JSON lines: one per datagram, and one per direction of
// each TCP connection.
//
// Each line is the Decoder's output, preceded by "time", "source" and "destination". Packets that
// do not match CaptureOptions::ports are skipped. IP fragments are not reassembled: the first
// fragment of a datagram is reported as an error. Single-threaded.
#pragma once

#include <expected>
#include <map>
#include <ostream>

#include "agent/inspect/decode/decoder.h"
#include "agent/inspect/decode/suspicion_summary.h"

namespace starling::agent::decode {

struct CaptureOptions {
  std::string path;
  std::vector<std::uint16_t> ports;  // source or destination; empty: all
};

struct CaptureCounts {
  std::uint64_t frames = 0;
  std::uint64_t datagrams = 0;
  std::uint64_t streams = 0;
  std::uint64_t bad = 0;
  std::uint64_t skipped = 0;      // other protocols and ports, later fragments
  std::uint64_t undecrypted = 0;  // the part of `bad` that failed in the encryption layer
  // Packets that CaptureOptions::ports excluded, by source and destination port.
  std::map<std::uint16_t, std::uint64_t> skipped_by_port;
  SuspicionSummary suspicions;
};

// Returns advice on the flags that would decode more of the capture, one sentence each.
std::vector<std::string> capture_hints(const CaptureCounts& counts);

// Returns an error if the file cannot be opened or read, or its link type is unknown. Lines before
// the error have already been written.
std::expected<CaptureCounts, std::string> decode_capture(const CaptureOptions& options,
                                                         Decoder& decoder, std::ostream& lines);

}  // namespace starling::agent::decode
