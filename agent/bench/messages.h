// The direct messages between the coordinator of a benchmark run and the sampled members.
//
// A message is its kind (wire/direct_message.h) and one msgpack map. A reader ignores unknown keys
// and trailing bytes. A `clock` call is padded to direct_message_bytes_max, because the member has
// not yet verified the coordinator's address and must not amplify a spoofed call.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/api/bench_requests.h"
#include "wire/base/types.h"

namespace starling::agent {

// Append only: the values are part of the wire protocol. Every operation is idempotent.
enum class BenchOperation : std::uint8_t {
  clock = 1,   // read the member's clock and name
  open = 2,    // start counting the run's events
  start = 3,   // start sending load
  report = 4,  // report the counts
  close = 5,   // stop sending load, and allow another run; `report` still works
};

// Append only: the values are part of the wire protocol.
enum class BenchStatus : std::uint8_t {
  ok = 0,
  disabled = 1,     // the member has -disable-bench
  busy = 2,         // the member takes part in another run
  unknown_run = 3,  // the member has restarted, or the run has expired
};

struct BenchCall {
  std::uint64_t id = 0;  // identifies the reply
  BenchOperation operation = BenchOperation::clock;
  std::uint64_t run = 0;                     // fits in 32 bits
  std::int64_t offset_ns = 0;                // open: the coordinator's clock minus the member's
  std::vector<std::uint64_t> sender_hashes;  // open: at most bench_senders_max
  std::uint16_t sender = 0;                  // start: the member's index among the senders
  BenchLoad load;                            // start: a valid load
};

struct BenchReply {
  std::uint64_t id = 0;
  BenchStatus status = BenchStatus::ok;
  std::int64_t now_ns = 0;  // clock: the member's clock
  BenchReport report;       // clock sets only `member`; the other operations leave it empty
};

std::string encode_bench_call(const BenchCall& call);
std::string encode_bench_reply(const BenchReply& reply);
// The decoders return nullopt if `message` is malformed or has a value out of range.
std::optional<BenchCall> decode_bench_call(Bytes message);
std::optional<BenchReply> decode_bench_reply(Bytes message);

}  // namespace starling::agent
