#include "agent/bench/messages.h"

#include <utility>

#include "agent/api/rpc/bench_messages.h"
#include "agent/bench/schedule.h"
#include "agent/bench/tally.h"
#include "wire/direct_message.h"

namespace starling::agent {
namespace {

struct AsEnumByte {
  template <class Enum>
  static void read(Reader& in, Enum& value) {
    value = Enum{msgpack::read_u8(in)};
  }
  static void write(RpcWriter& out, auto value) { out.number(std::to_underlying(value)); }
};

bool is_clock_difference(std::int64_t ns) {
  return ns >= -bench_clock_ns_max && ns <= bench_clock_ns_max;
}

}  // namespace

template <>
inline constexpr auto form_of<BenchCall> = form("bench call", field("ID", &BenchCall::id),
                                                field("Op", &BenchCall::operation, AsEnumByte{}),
                                                field("Run", &BenchCall::run),
                                                field("Offset", &BenchCall::offset_ns),
                                                field("Senders", &BenchCall::sender_hashes),
                                                field("Sender", &BenchCall::sender),
                                                field("Load", &BenchCall::load));

template <>
inline constexpr auto form_of<BenchReply> = form("bench reply", field("ID", &BenchReply::id),
                                                 field("Status", &BenchReply::status, AsEnumByte{}),
                                                 field("Now", &BenchReply::now_ns),
                                                 field("Report", &BenchReply::report));

std::string encode_bench_call(const BenchCall& call) {
  std::string message(1, static_cast<char>(DirectMessageKind::bench_call));
  append(message, call);
  if (call.operation == BenchOperation::clock && message.size() < direct_message_bytes_max) {
    message.resize(direct_message_bytes_max);
  }
  return message;
}

std::string encode_bench_reply(const BenchReply& reply) {
  std::string message(1, static_cast<char>(DirectMessageKind::bench_reply));
  append(message, reply);
  return message;
}

std::optional<BenchCall> decode_bench_call(Bytes message) {
  BenchCall call;
  if (message.empty() || !decode_into(message.subspan(1), call)) return std::nullopt;
  if (call.operation < BenchOperation::clock || call.operation > BenchOperation::close ||
      call.run > UINT32_MAX || !is_clock_difference(call.offset_ns) ||
      call.sender_hashes.size() > bench_senders_max ||
      (call.operation == BenchOperation::start && validate(call.load))) {
    return std::nullopt;
  }
  return call;
}

std::optional<BenchReply> decode_bench_reply(Bytes message) {
  BenchReply reply;
  if (message.empty() || !decode_into(message.subspan(1), reply)) return std::nullopt;
  const BenchReport& report = reply.report;
  if (reply.status > BenchStatus::unknown_run || !is_clock_difference(reply.now_ns) ||
      !is_clock_difference(report.last_received_ns) ||
      (!report.latency_us.empty() && report.latency_us.size() != bench_quantiles.size())) {
    return std::nullopt;
  }
  return reply;
}

}  // namespace starling::agent
